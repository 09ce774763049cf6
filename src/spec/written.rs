//! Reads a fault. Two variants of [`FaultSpec`] share the key `restart`, and its values decide
//! between them, which a derived implementation cannot do.

use serde::Deserialize;

use super::FaultSpec;

#[derive(Deserialize)]
#[serde(rename_all = "snake_case", rename = "FaultSpec")]
pub(super) enum WrittenFault {
    Kill(super::kill::KillSpec),
    Stall(super::stall::StallSpec),
    Freeze(super::freeze::FreezeSpec),
    Barrier(super::barrier::BarrierSpec),
    Withhold(super::withhold::WithholdSpec),
    Admin(super::admin::AdminSpec),
    Cut(super::cut::CutSpec),
    Frame(super::frame::FrameSpec),
    Restart(super::restart::general::Restart),
    Skew(super::skew::SkewSpec),
    Swap(super::swap::SwapSpec),
    Terminate(super::terminate::TerminateSpec),
    Chaos(super::chaos::ChaosSpec),
    Outage(super::outage::OutageSpec),
    Handover(super::handover::HandoverSpec),
    Http(super::http::HttpFaultSpec),
    Interaction(super::interaction::InteractionFault),
    Republish(super::republish::RepublishSpec),
    RollingRestart(super::rolling_restart::RollingRestartSpec),
}

impl From<WrittenFault> for FaultSpec {
    fn from(written: WrittenFault) -> Self {
        match written {
            WrittenFault::Restart(spec) => match spec.to_released() {
                Some(released) => Self::Restart(released),
                None => Self::ClusterRestart(spec),
            },
            WrittenFault::Kill(spec) => Self::Kill(spec),
            WrittenFault::Stall(spec) => Self::Stall(spec),
            WrittenFault::Freeze(spec) => Self::Freeze(spec),
            WrittenFault::Barrier(spec) => Self::Barrier(spec),
            WrittenFault::Withhold(spec) => Self::Withhold(spec),
            WrittenFault::Admin(spec) => Self::Admin(spec),
            WrittenFault::Cut(spec) => Self::Cut(spec),
            WrittenFault::Frame(spec) => Self::Frame(spec),
            WrittenFault::Skew(spec) => Self::Skew(spec),
            WrittenFault::Swap(spec) => Self::Swap(spec),
            WrittenFault::Terminate(spec) => Self::Terminate(spec),
            WrittenFault::Chaos(spec) => Self::Chaos(spec),
            WrittenFault::Outage(spec) => Self::Outage(spec),
            WrittenFault::Handover(spec) => Self::Handover(spec),
            WrittenFault::Http(spec) => Self::Http(spec),
            WrittenFault::Interaction(spec) => Self::Interaction(spec),
            WrittenFault::Republish(spec) => Self::Republish(spec),
            WrittenFault::RollingRestart(spec) => Self::RollingRestart(spec),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_restart_has_the_released_type_unless_it_needs_a_pulsar_cluster() {
        for (target, how, is_released) in [
            ("broker", "killed", true),
            ("database", "paused", true),
            ("bookie", "killed", false),
            ("broker", "isolated", false),
        ] {
            let written = json!({"restart": {
                "id": "down", "target": target, "how": how, "in_phase": "flow", "down_for": "1 s",
            }});
            let fault: FaultSpec = serde_json::from_value(written).expect("a fault");
            assert_eq!(matches!(fault, FaultSpec::Restart(_)), is_released, "{target} {how}");
            assert_eq!(serde_json::from_value::<FaultSpec>(json!(fault)).ok(), Some(fault));
        }
    }
}
