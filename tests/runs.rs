//! The program itself on real servers: what users see, and what must never be left behind.
//! Command lines go in; exit codes, reports and the engine's state come out.
//! A test here must never look inside the program: it is one of its users.

mod runs {
    pub mod engine;
    pub mod program;

    mod bisect;
    mod boxed;
    mod broken;
    mod chaos;
    mod clients;
    mod conformance;
    mod consumers;
    mod coverage;
    mod full_disk;
    mod generated;
    mod hostile;
    mod interrupted;
    mod locked;
    mod long;
    mod options;
    mod programs;
    mod secrets;
    mod service_verdicts;
    mod services;
    mod shrinking;
    mod stories;
    mod sweep;
}
