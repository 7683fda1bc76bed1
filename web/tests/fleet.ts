/**
 * The pages of a centre whose scrapers are behind a gateway, in a real browser: `RINGWOOD_URL=… node tests/fleet.ts STAGE`.
 *
 * `tests/e2e/cluster/browser_fleet.rs` starts the fleet, and brings it into each stage. A stage is a file in `fleet/`.
 */

await import(`./fleet/${process.argv[2]}.ts`);
