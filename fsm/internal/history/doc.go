// Package history keeps the recent changes of each table, for undo, restore and watch. It follows from the log, but no command
// depends on it. So releases may differ in what they record and evict.
//
// Invariant: the history never gives a wrong answer because something is missing. It says what it does not know.
//
// Its memory is bounded by eviction (limits.go), which takes the records of the heaviest writer first (shares.go). So a table's
// records can have gaps, and the remaining records are marked with what still follows from them (gaps.go). Previous versions of tables
// (versions.go) and dropped tables (dropped.go) have limits of their own. Raft's snapshots include the history (encode.go), so a restart
// loses nothing.
//
// Readers use History, which is public as an alias in package fsm. Only the state machine has the Recorder that changes it.
package history
