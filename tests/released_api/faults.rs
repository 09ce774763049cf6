//! The released types and signatures of `spec` and `faults`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ackproof::env::EnvError;
use ackproof::evidence::event::{At, Exit, Process};
use ackproof::faults::Fault;
use ackproof::faults::ground::{Ground, Machine};
use ackproof::names::{Point, ServerKind, TopicRole};
use ackproof::spec;
use ackproof::spec::admin::{AdminAction, AdminSpec};
use ackproof::spec::barrier::BarrierSpec;
use ackproof::spec::cut::{Begin, CutSpec, HowCut, Pace, Server};
use ackproof::spec::frame::{AfterFrame, FrameAction, FrameSpec, FrameTrigger, Since, Which};
use ackproof::spec::freeze::FreezeSpec;
use ackproof::spec::kill::{AfterKill, EarlierAcks, KillSpec};
use ackproof::spec::restart::{HowDown, RestartSpec};
use ackproof::spec::stall::{StallEnd, StallSpec};
use ackproof::spec::swap::{End, Ending, PathSpec, SwapSpec};
use ackproof::spec::time::{BadTime, Configured, Time};
use ackproof::spec::unbuilt::SkewSpec;
use ackproof::spec::withhold::{Piece, WithholdSpec};
use ackproof::spec::{EventRef, FaultSpec, PointTrigger};
use ackproof::wire::BrokerError;

structs! {
    PointTrigger { worker: String, point: Point, event: EventRef, times: Option<u32> };
    AdminSpec { id: String, action: AdminAction, topic: TopicRole, after: String };
    BarrierSpec { id: String, when: PointTrigger, with: Vec<String> };
    CutSpec { id: String, link: Server, how: HowCut, begins: Begin, lasts: Time };
    Pace { bytes_per_s: u32, piece_bytes: u32 };
    FrameSpec {
        id: String, worker: String, frame: BTreeMap<ServerKind, String>, which: Which,
        action: FrameAction, held_for: Option<Time>, then: Option<AfterFrame>
    };
    FrameTrigger { worker: String, frame: BTreeMap<ServerKind, String>, which: Which };
    Since { event: u32, nth: u32 };
    FreezeSpec { id: String, when: PointTrigger, until: StallEnd };
    KillSpec { id: String, when: PointTrigger, then: AfterKill, earlier_acks: Option<EarlierAcks> };
    RestartSpec {
        id: String, target: Server, how: HowDown, in_phase: String, at: Option<FrameTrigger>,
        down_for: Time, alone_for: Option<Time>
    };
    StallSpec { id: String, when: PointTrigger, until: StallEnd };
    PathSpec { server: ServerKind, from: String, to: String, forth: Ending, back: Ending };
    SwapSpec {
        id: String, target: Server, to: End, how: HowDown, in_phase: String,
        at: Option<FrameTrigger>, down_for: Time, expects: Option<Ending>
    };
    SkewSpec { id: String, worker: String, by_s: i32 };
    WithholdSpec { id: String, piece: Piece, heal_in: Option<String> };
}

enums! {
    EventRef { Ordinal(u32), Arrival(u32) }
    Begin { At(PointTrigger), InPhase(String) }
    HowCut { Refused, Silent, SilentToServer, SilentToWorker, HalfOpen, Slow(Pace) }
    Server { Broker, Database }
    AfterFrame { Restart, StayDead }
    AfterKill { Restart, StayDead }
    EarlierAcks { Visible }
    HowDown { Stopped, Killed, Paused }
    StallEnd {
        ReceivedElsewhere, AnotherAtWork, PercentOfAckTimeout(u32), AfterMs(u32), Phase(String)
    }
    End { Old, New }
    Ending { TakesOver, Refuses }
    Configured { AckTimeout }
    Time { Ms(u64), Of { thousandths: u64, value: Configured } }
}

open_enums! {
    FaultSpec {
        Kill(KillSpec), Stall(StallSpec), Freeze(FreezeSpec), Barrier(BarrierSpec),
        Withhold(WithholdSpec), Admin(AdminSpec), Cut(CutSpec), Frame(FrameSpec),
        Restart(RestartSpec), Skew(SkewSpec), Swap(SwapSpec), Terminate(_), Chaos(_)
    }
    AdminAction {
        UnloadAndTrim, RaiseFeatures, Compact, AddPartition, DeleteRecords, TerminateTopic
    }
    FrameAction {
        Drop, Duplicate, Delay(Time), Sever, SeverAfter, Hold, Swallow, Forget, DieBefore, DieAfter,
        Terminate, HandOver, Error(BrokerError)
    }
    Which { Event(u32), Nth(u32), Since(Since), During(Since), Every }
    Piece { DeadLetterSubscription, DeadLetterTopic, Subscription }
}

functions! {
    Ground::terminate(&dyn Ground, &Process) -> Result<(), EnvError>;
    FaultSpec::id(&FaultSpec) -> &str;
    FaultSpec::takes_down(&FaultSpec, ServerKind) -> bool;
    FaultSpec::exchanges(&FaultSpec, ServerKind) -> bool;
    FaultSpec::changes_for_good(&FaultSpec, ServerKind) -> bool;
    FaultSpec::goes_down(&FaultSpec) -> Option<(&str, Option<&FrameTrigger>)>;
    FaultSpec::trigger(&FaultSpec) -> Option<&PointTrigger>;
    FaultSpec::names_events(&FaultSpec) -> bool;
    FaultSpec::awaited(&FaultSpec) -> Option<&str>;
    FaultSpec::starts_again(&FaultSpec) -> Option<&str>;
    FaultSpec::awaited_frame(&FaultSpec) -> Option<(&BTreeMap<ServerKind, String>, Which)>;
    FaultSpec::hold_of(&FaultSpec, &str) -> Option<PointTrigger>;
    FaultSpec::trigger_mut(&mut FaultSpec) -> Option<&mut PointTrigger>;
    FaultSpec::strikes(FaultSpec) -> Vec<FaultSpec>;
    FaultSpec::action(&FaultSpec) -> &dyn Fault;
    BarrierSpec::wants(&BarrierSpec, &str) -> bool;
    BarrierSpec::workers(&BarrierSpec) -> BTreeSet<&str>;
    Server::is(Server, ServerKind) -> bool;
    FrameAction::parts(FrameAction) -> bool;
    FrameAction::holds(FrameAction) -> bool;
    FrameSpec::hold(&FrameSpec) -> Option<PointTrigger>;
    FrameSpec::delay(&FrameSpec, Option<u64>) -> Option<Duration>;
    FrameTrigger::severed(&FrameTrigger, &str) -> FrameSpec;
    Which::event(Which) -> Option<u32>;
    End::is_new(&End) -> bool;
    PathSpec::version(&PathSpec, End) -> &str;
    PathSpec::ending(&PathSpec, &SwapSpec) -> Ending;
    Time::ms(Time, Option<u64>) -> Option<u64>;
    Time::needs_ack_timeout(Time) -> bool;
    spec::unbuilt::reason(&FaultSpec) -> Option<&'static str>;
}

async_functions! {
    Fault::strike(&dyn Fault, &At, &dyn Ground) -> Result<(), EnvError>;
    Fault::stand(&dyn Fault, &dyn Ground) -> Result<(), EnvError>;
    Fault::phase_begins(&dyn Fault, &str, &dyn Ground) -> Result<(), EnvError>;
    Fault::phase_runs(&dyn Fault, &str, &dyn Ground) -> Result<(), EnvError>;
    Fault::frame_held(&dyn Fault, &Process, &[String], &dyn Ground) -> Result<(), EnvError>;
    Fault::frame_struck(&dyn Fault, &Process, &[String], &dyn Ground) -> Result<(), EnvError>;
    Fault::phase_ended(&dyn Fault, &str, &dyn Ground) -> Result<(), EnvError>;
    Ground::exit_within(&dyn Ground, &Process, Duration) -> Option<Exit>;
}
