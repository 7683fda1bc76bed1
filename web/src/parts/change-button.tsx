/** A button for a change that the server may refuse. */

interface Properties {
  /** Why the server would refuse the change. It disables the button. */
  refusal: string | undefined;
  children: string;
  onClick?: () => void;
  "aria-expanded"?: boolean;
}

export function ChangeButton({ refusal, ...others }: Properties) {
  return <button type="button" disabled={refusal !== undefined} title={refusal} {...others} />;
}
