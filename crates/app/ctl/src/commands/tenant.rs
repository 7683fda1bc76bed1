//! Shows and changes the settings of tenants.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

use anyhow::{Context, Result, anyhow, bail};
use clap::Subcommand;
use model::TenantId;
use serde_json::json;
use tenant_settings::{DROP_SERIES, Document, Layer, Source, Stored};

use crate::cluster::Cluster;
use crate::events::note_change;
use crate::flags::tenant;
use crate::output::CommandOutput;
use crate::table::Table;

/// The commands of `ringwood ctl tenant`.
#[derive(Debug, Subcommand)]
pub(crate) enum TenantCommand {
    /// Show the settings that are set, and where each comes from.
    Show {
        /// Show all that apply to this tenant. Default: the defaults, and the overrides of each tenant.
        #[arg(long, value_parser = tenant)]
        tenant: Option<TenantId>,
    },
    /// Set settings. They replace those of --tenants.file with the same keys.
    ///
    /// Limits in max_global_series_per_selector are added to those in effect, and the limit 0 removes a selector.
    Set {
        /// A setting in YAML, such as 'max_global_series_per_user: 100000'.
        #[arg(value_name = "SETTING", required = true)]
        settings: Vec<String>,
        /// Tenant of the settings. Default: the defaults of all tenants.
        #[arg(long, value_parser = tenant)]
        tenant: Option<TenantId>,
    },
    /// Remove settings that `ctl tenant set` has set.
    Unset {
        /// The name of a setting.
        #[arg(value_name = "KEY", required = true)]
        keys: Vec<String>,
        /// Tenant of the settings. Default: the defaults of all tenants.
        #[arg(long, value_parser = tenant)]
        tenant: Option<TenantId>,
    },
}

/// It is no `value_parser`, because the errors of those repeat the text, which may have a password.
fn setting(text: &str, site_label: &str) -> Result<Layer> {
    let layer = Layer::parse(text).map_err(|mistakes| anyhow!("{mistakes}; a setting is written as 'key: value'"))?;
    if layer.entries().any(|(key, _)| tenant_settings::Settings::RETENTION_KEYS.contains(&key)) {
        bail!("`ringwood ctl retention set` changes the retention, and shows first what that removes");
    }
    if layer.entries().any(|(key, _)| key == DROP_SERIES) {
        bail!("`ringwood ctl drop add` adds an entry to {DROP_SERIES}, and shows first what that drops");
    }
    layer.check_effects(site_label)?;
    if let Some(key) = layer.ignored_keys().next() {
        bail!("{key} is a limit of Mimir that has no effect in Ringwood");
    }
    Ok(layer)
}

pub(crate) async fn run(cluster: &Cluster, command: TenantCommand) -> Result<CommandOutput> {
    // It names the cause if meta can't be reached.
    cluster.state().await?;
    let state = cluster.shared_state();
    let what = "the settings of tenants";
    let shown = match command {
        TenantCommand::Show { tenant } => tenant,
        TenantCommand::Set { settings, tenant } => {
            let site_label = cluster.client.state().site_label();
            let read = |(number, text): (u32, &String)| {
                setting(text, site_label.as_str()).with_context(|| format!("setting {number}"))
            };
            let settings: Vec<Layer> = (1..).zip(&settings).map(read).collect::<Result<_>>()?;
            let file = Stored::read(&state).await.context(what)?.file;
            let refusal = OnceLock::new();
            let set = |command: &mut Document| {
                let mut stored = Stored { file: file.clone(), command: command.clone() };
                match settings.iter().try_for_each(|setting| stored.set_by_command(tenant.as_ref(), setting)) {
                    Ok(()) => *command = stored.command,
                    Err(mistakes) => _ = refusal.get_or_init(|| mistakes),
                }
            };
            tenant_settings::change(&state, Source::Command, set).await.context(what)?;
            if let Some(mistakes) = refusal.get() {
                bail!("nothing was set, because the settings in effect would be invalid: {mistakes}");
            }
            // Values may have passwords.
            let keys: Vec<_> = settings.iter().flat_map(Layer::entries).map(|(key, _)| key).collect();
            note_change(cluster, &format!("set {} for {}", keys.join(", "), whose(tenant.as_ref()))).await;
            tenant
        }
        TenantCommand::Unset { keys, tenant } => {
            let mut set =
                Stored::read(&state).await.context(what)?.command.layer(tenant.as_ref()).cloned().unwrap_or_default();
            if let Some(key) = keys.iter().collect::<BTreeSet<_>>().into_iter().find(|key| !set.remove(key)) {
                bail!("{key} was not set by this command for {}", whose(tenant.as_ref()));
            }
            let unset = |layer: &mut Layer| keys.iter().for_each(|key| _ = layer.remove(key));
            tenant_settings::change(&state, Source::Command, |it| it.edit(tenant.as_ref(), unset))
                .await
                .context(what)?;
            note_change(cluster, &format!("unset {} for {}", keys.join(", "), whose(tenant.as_ref()))).await;
            tenant
        }
    };
    if let Some(tenant) = &shown {
        cluster.note_if_empty(tenant).await;
    }
    Ok(show(&Stored::read(&state).await.context(what)?, shown.as_ref()))
}

fn whose(tenant: Option<&TenantId>) -> String {
    tenant.map_or_else(|| "the defaults".to_owned(), |tenant| format!("tenant {tenant}"))
}

/// Hides the users and passwords in the URLs of Alertmanagers: all between the scheme of each and its last `@`.
fn without_passwords(key: &str, value: &str) -> String {
    if key != "ruler_alertmanager_client_config" {
        return value.to_owned();
    }
    let hide = |part: &str| part.rfind('@').map_or_else(|| part.to_owned(), |end| format!("<secret>{}", &part[end..]));
    value.split_inclusive("://").map(hide).collect()
}

fn show(stored: &Stored, only: Option<&TenantId>) -> CommandOutput {
    let all: BTreeSet<_> = stored.file.tenants().chain(stored.command.tenants()).map(Some).chain([None]).collect();
    let mut table = Table::new(&["TENANT", "SETTING", "VALUE", "FROM"]);
    let mut data = Vec::new();
    for tenant in if only.is_some() { BTreeSet::from([only]) } else { all } {
        let mut settings = BTreeMap::new();
        for (source, is_default, layer) in stored.layers(tenant) {
            if only.is_some() || is_default == tenant.is_none() {
                for (key, value) in layer.entries() {
                    // The entries to drop add up, so those of each layer are shown.
                    let of_layer = (key == DROP_SERIES).then_some((!is_default, source == Source::Command));
                    settings.insert((key, of_layer), (without_passwords(key, &value), source, is_default));
                }
            }
        }
        let name = tenant.map(TenantId::as_str);
        for ((key, _), (value, source, is_default)) in settings {
            data.push(json!({"tenant": name, "setting": key, "value": value, "source": source.name(), "isDefault": is_default}));
            let from = if is_default { format!("defaults of {}", source.name()) } else { source.name().to_owned() };
            let mut first = vec![name.unwrap_or("(defaults)").to_owned(), key.to_owned(), from];
            for line in value.lines() {
                let mut row = std::mem::replace(&mut first, vec![String::new(); 3]);
                row.insert(2, line.to_owned());
                table.row(row);
            }
        }
    }
    let text = if data.is_empty() { "no setting is set\n".to_owned() } else { table.to_text() };
    CommandOutput::good(json!({"settings": data}), text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_hidden_and_hosts_are_not() {
        for (urls, expected) in [
            ("http://u:p@w@a", "http://<secret>@a"),
            ("http://u:p/w@a", "http://<secret>@a"),
            ("http://u:p@a,http://b,https://u:p,w@c", "http://<secret>@a,http://b,https://<secret>@c"),
        ] {
            let shown = without_passwords("ruler_alertmanager_client_config", &format!("alertmanager_url: {urls}"));
            assert_eq!(shown, format!("alertmanager_url: {expected}"));
        }
        assert_eq!(without_passwords("blocked_queries", "- pattern: up @ 1"), "- pattern: up @ 1");
    }
}
