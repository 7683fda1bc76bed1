/** The settings of this browser. */

import { Choice } from "../parts/basics.tsx";
import { Dialog } from "../parts/dialog.tsx";
import { changeSettings, DEFAULT_TENANT, useSettings } from "../state/settings.ts";
import { formatOffset } from "../text/time.ts";

export function SettingsDialog({ close }: { close: () => void }) {
  const settings = useSettings();
  // A request that names the default tenant would be refused the status of the cluster.
  const chooseTenant = (name: string) => changeSettings({ tenant: name === DEFAULT_TENANT ? "" : name });
  const box = (name: "completion" | "linter", text: string) => (
    <label>
      <input type="checkbox" checked={settings[name]} onChange={(event) => changeSettings({ [name]: event.currentTarget.checked })} /> {text}
    </label>
  );
  return (
    <Dialog label="Settings" close={close}>
      <p>
        Theme{" "}
        <Choice
          label="Theme"
          value={settings.theme}
          options={[["system", "as the system"], ["light", "light"], ["dark", "dark"]]}
          change={(theme) => changeSettings({ theme })}
        />
      </p>
      <p>
        Times{" "}
        <Choice
          label="Times"
          value={settings.zone}
          options={[["local", `local (${formatOffset(-new Date().getTimezoneOffset())})`], ["utc", "UTC"]]}
          change={(zone) => changeSettings({ zone })}
        />
      </p>
      <p>
        <label>
          Tenant <input defaultValue={settings.tenant} placeholder={DEFAULT_TENANT} autocapitalize="off" onChange={(event) => chooseTenant(event.currentTarget.value.trim())} />
        </label>
      </p>
      <p>{box("completion", "Complete expressions while typing")}</p>
      <p>{box("linter", "Mark mistakes in expressions")}</p>
      <p class="quiet">Kept in this browser.</p>
    </Dialog>
  );
}
