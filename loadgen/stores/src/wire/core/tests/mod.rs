mod peer;
mod properties;
mod scenarios;
mod table;
