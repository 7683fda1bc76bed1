/** Encodes requests of remote write 1.0. */

export type Labels = Record<string, string>;

export interface Series {
  labels: Labels;
  samples: [seconds: number, value: number][];
}

const VALUE_TAG = 0x09;
const TIMESTAMP_TAG = 0x10;
/** In Snappy, begins uncompressed bytes. Four bytes follow with their length minus one. */
const LITERAL_TAG = 0xfc;

export function encode(series: Series[]): Buffer {
  const message = Buffer.concat(series.map((one) => field(1, encodeSeries(one))));
  const length = Buffer.alloc(4);
  length.writeUInt32LE(message.length - 1);
  return Buffer.concat([Buffer.from([...varint(message.length), LITERAL_TAG]), length, message]);
}

function encodeSeries({ labels, samples }: Series): Buffer {
  const pairs = Object.entries(labels).filter(([, value]) => value !== "");
  pairs.sort(([left], [right]) => (left < right ? -1 : 1));
  const fields = pairs.map(([name, value]) => field(1, Buffer.concat([field(1, Buffer.from(name)), field(2, Buffer.from(value))])));
  const double = Buffer.alloc(8);
  for (const [seconds, value] of samples) {
    double.writeDoubleLE(value);
    fields.push(field(2, Buffer.from([VALUE_TAG, ...double, TIMESTAMP_TAG, ...varint(Math.round(seconds * 1000))])));
  }
  return Buffer.concat(fields);
}

function field(number: number, content: Buffer): Buffer {
  return Buffer.concat([Buffer.from([(number << 3) | 2, ...varint(content.length)]), content]);
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];
}
