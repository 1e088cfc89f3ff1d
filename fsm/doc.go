// Package fsm is the replicated state machine. It holds the raft tables, applies the commands of raft's log to them,
// and writes and reads snapshots. Every node must reach the same state from the same log. So nothing that changes the
// state may read a clock or a random number, or depend on the order in which Go ranges over a map.
//
// Readers take the current State: one immutable value behind an atomic pointer. A State never shows half of a log
// entry.
//
// Applying an entry needs only the entry, not a running raft node. A restarting node uses this to replay its own log
// before it starts raft. This package does not import the raft library; cluster/internal/raftfsm connects the two.
//
// The History records recent changes, for undo, restore and watch. It follows from the log too, but no command depends on it,
// and it is not part of a Checkpoint. So releases may differ in what they record and evict.
//
// # Internal packages
//
// This package has the commands, the sessions, the stages, and the reader of snapshots in format 0. The rest is below internal, and
// aliases.go exports what other packages need of it. Each package imports only later ones of this list:
//
//	history     records of recent changes, their eviction and their encoding
//	snapshot    the frames and the tables of a snapshot
//	state       all tables as of one log entry, and lookups
//	table       one version of a table, with its metadata, rules and editors
//	writeorder  which entries a cache removes
//	diff        changes between packed tables
//	entryjson   an entry in JSON
//	wire        lengths, varints and strict JSON
//
// # Notes and temporary values
//
// What a table holds for one key is a dict.Item. The entries of a Table have only the current values, and its sparse metadata has
// the rest. Ordinary writes act on the whole item, and imports on its permanent value. Anything else is computed by the sender and
// staged as finished items, on the condition that the old ones are unchanged. The leader ends temporary values with ExpireItems.
//
// # Log entries
//
// Each log entry holds one Command. To add a command, write a type that implements Body, beside similar ones, and add it
// to the lists bodies and, for the tests, examples. An entry has these parts, without gaps:
//
//	version  uint8     entryVersion
//	type     uint8     position in bodies
//	session  16 bytes  Command.ID
//	seq      uvarint
//	node     uvarint length, bytes: name of the node, and "/" with the name of the token if there is one
//	source   uint8     Command.Origin
//	body               JSON, or see encode of Write and StageChunk
//
// A node stops applying permanently when it meets a command that it cannot decode, because the command is damaged or from
// a newer version. If it skipped the command, its tables would differ from those of the other nodes.
//
// # Command levels
//
// During a rolling upgrade, the log must therefore have only what the oldest node understands. Each command has a level, each node reports
// the highest level that it supports, and the leader refuses a command above the lowest of those, naming the nodes to upgrade.
//
// You need a new level for a new command, for a new field or value in one, and for any change of what a command does to the replicated
// state. You need none for the history, which nodes do not compare. All additions between two releases can share one level.
//
//  1. Add the constant in command.go, and raise Level.
//  2. Make CommandLevel return it only for commands that use the feature. Omit a new field from the encoding while it is unused, also in
//     snapshots, so that a cluster which never uses it can still be downgraded to the previous release.
//  3. Add the command to the tests in command_test.go. The encodings of released examples must not change.
//  4. Call noteLevel where the feature is applied or restored, and add a format of the data directory in ops/agent/datadir.
//     An agent of the previous release then refuses the directory with a clear message.
//  5. Decide in ops/tables/internal/commit what happens beside nodes of the previous release, which is normally an UpgradeError. Test that
//     with cluster.Config.CommandLevel. Write no code for any other release, because a rolling upgrade starts from the previous one.
//  6. Say in the changelog what a downgrade to the previous release needs once the feature has been used.
package fsm
