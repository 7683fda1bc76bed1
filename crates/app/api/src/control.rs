//! Decides whether a request may use a [`Control`], such as creating a silence.

mod local;

use http::request::Parts;

use self::local::is_local;
use crate::config::ApiConfig;
use crate::description::Control;

/// Why a request may not use a control.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("Lifecycle API is not enabled: the server has --web.enable-lifecycle=false. {} needs {}.", activity(*.0), .0.flag())]
    LifecycleIsOff(Control),
    #[error(
        "{} from another host, under a host name other than localhost, or through a proxy needs the server's flag {}, or an \
         --access.file.",
        activity(*.0),
        .0.flag()
    )]
    NotLocal(Control),
}

/// Checks what the flags allow. With an access file, the guard of the route checks the rights of the user instead.
///
/// # Errors
/// If the request needs a flag that the process lacks.
pub(crate) fn check(control: Control, config: &ApiConfig, request: &Parts) -> Result<(), Refusal> {
    if config.open_controls.contains(&control) {
        return Ok(());
    }
    if matches!(control, Control::Reloads | Control::LogLevels) && !config.lifecycle_is_enabled {
        return Err(Refusal::LifecycleIsOff(control));
    }
    if config.access.is_some() || is_local(request) { Ok(()) } else { Err(Refusal::NotLocal(control)) }
}

fn activity(control: Control) -> &'static str {
    match control {
        Control::Silences => "Changing silences",
        Control::Reloads => "Reloading the configuration",
        Control::LogLevels => "Changing the log level",
        Control::EndingQueries => "Ending the queries of other clients",
    }
}
