// Package freshness decides whether a node may answer a lookup from its own tables.
//
// The tables are current while a leader has proved that they have all that was committed a moment ago. Otherwise they are stale
// (View.IsStale). Postfix keeps getting answers from stale tables, because the layers above then defer unknown recipients.
//
// Other readers have no such protection, and would take "not found" at face value. They get answers in two cases (View.Check):
//
//   - The tables are current.
//   - The node has no leader and knows of no newer tables, so that no better answer is in sight. The node first waits LeaderWait for
//     a leader if it has just started, was paused, or was behind when it lost the leader.
//
// A node whose disk fails cannot catch up. It keeps returning the entries that it has, but once it knows of newer tables it no
// longer claims that a key does not exist (View.IsKnownBehind).
//
// # Proofs
//
// A node learns that its tables are current without sending a request. The leader has a Prover for each server, itself included:
//
//  1. The leader asks each server for its status, repeatedly. The answer has a Statement, with a timestamp from the server's clock.
//  2. A majority of the voters answers later requests in the leader's own term. So no newer leader had been elected at the time
//     of the timestamp, and the leader knows all that was committed until then.
//  3. With its next request, the leader sends the server a Proof: the timestamp and its commit index.
//
// Only the order of these events counts, not how long they take.
//
// # Clocks and messages
//
// This package reads no clock and sends no message. A timestamp of type time.Duration is from the node's own monotonic clock,
// which is 0 when the node is opened. Nodes exchange Statement, Proof and Progress as JSON, so their field names must not change.
package freshness
