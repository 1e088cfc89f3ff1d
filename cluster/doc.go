// Package cluster makes one node of a postraft cluster. It runs raft and memberlist around one state machine, forms and joins
// clusters, and sends commands to the leader. What the tables are for is decided by the packages that import it.
//
// # Reads
//
// Each node has all tables in memory (FSM), so lookups need no leader. There are three cases in which a node cannot know the
// answer. It then returns dict.ErrRetry instead of "not found" (package freshness):
//
//   - The node knows of a leader, and has not caught up yet.
//   - Another node has reported a change that this node lacks (progress.go).
//   - The key is changed by an entry at the end of the node's log that may not be committed.
//
// The leader tells each node again and again up to which entry its tables have to be (proof.go). So a node need not reach the
// leader to know that its tables are current.
//
// Barrier returns once the node has applied every write that any node answered before the call. It costs an empty write.
//
// # Writes
//
// A node collects waiting writes into one command and sends it to the leader. Each node has one command under way at a time
// (package writequeue, write.go). The command has an ID. If the leader is lost, the node proposes the command again to the next leader,
// and the state machine uses the ID to apply it only once. The node answers when it has applied the entry.
//
// # Members
//
// Gossip finds members and their addresses. New nodes that find no cluster form one (bootstrap.go). The leader connects to each
// new member over mutual TLS to verify its id, and adds it as a nonvoter. It promotes a nonvoter that has caught up while the
// cluster has fewer voters than Config.Voters. A voter that gossip calls dead keeps its vote until it is replaced (package
// membership).
//
// A raft server id belongs to a data directory. A host with a new disk is therefore a new server, and replaces the dead server
// of the same name. An address is not an identity: a server that starts at another address tells the others (moved.go), and one
// whose address is reused remains a member. Package simulation explores these rules with random scenarios.
//
// When the leader's process ends, the other voters see their connections to it end and call an election at once (election.go).
// When the leader's host is down or unreachable, they call it after the heartbeat timeout.
//
// # Damaged storage
//
// A node inspects its data directory before it writes to it. If the directory is damaged and the other nodes have a quorum, the node
// sets its data aside and rejoins under a new id (repair.go). Otherwise it stops, and package rescue can still extract its tables.
//
// # Trust
//
// A node proves its identity on the TCP port (package trust). Gossip is only used to find nodes: nothing that it says is taken
// as proof. Before the proof, a connection can use only a bounded amount of memory, time and log lines.
//
// A node that has proved its identity is trusted fully, because raft has no partial trust. Secrets and certificates can change
// while the node runs (keys.go). New connections use the new ones at once. Open connections are closed if the
// secret or certificate that they were opened with is removed.
//
// # Internal packages
//
// This package has the goroutines of a node, and its requests to other nodes. Larger parts that need no running node are in
// cluster/internal, each with its own tests:
//
//	freshness   whether the node may answer a lookup
//	membership  which change of the raft configuration is due
//	attempt     whether a failed command, such as a removal, may still take effect
//	writequeue  the waiting writes and their batches
//	inspect     whether a data directory is damaged; it reads the files with the packages wal and snapdir
//	disk        the open data directory: ids, replay after a restart, and write failures
//
// The packages consensus, event, logbridge and wait are small helpers.
package cluster
