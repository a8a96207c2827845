//! Fault injection with real processes: kills, power cuts, full and damaged disks. No acknowledged write is lost.

mod clocks;
mod corruption;
mod full_disk;
mod kill;
mod long_offline;
mod node_power_cut;
mod power_cut;
