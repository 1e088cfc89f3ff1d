// Package chaos tests a cluster of five real agents under load while processes, network, disks and clocks fail. A seed decides
// which faults come when. The test checks all the time that the invariants below hold.
//
// Each agent runs in a network and mount namespace of its own:
//
//   - Its packets go through a TUN device to the test, which forwards them. The test can drop, delay and reorder the packets of
//     each directed link, or close the agent's ports on it.
//   - Its data directory is a FUSE file system of the test. The test can make writes and fsyncs fail, wait or hang. In a power
//     cut, it takes away what was not fsynced.
//   - Its wall clock can be set by the test.
//
// This needs root, /dev/net/tun and /dev/fuse. Without them, the agents use loopback addresses and plain directories, and the
// test says which faults it leaves out.
//
// A run works through steps (plan_test.go). In a step, one or two faults begin and end. Then the cluster must heal, the load
// pauses, and the tables of all nodes are compared (heal_test.go).
//
// # Invariants
//
//	I1   no acknowledged write is lost
//	I2   reads and writes of a key through the leader are linearizable
//	I3   tables of equal version have equal digests on all nodes
//	I4   lookups on a node never go back in time, not even across its restarts
//	I5   a node shows at once what was written through it
//	I6   a key that was always there is never "not found"
//	I7   every request is answered within its time
//	I8   a lookup sees all of an import or nothing of it
//	I9   a snapshot is the state at its index
//	I10  a write happens at most once, and a write that was refused never happens
//	I11  the configuration has no more voters than asked for, and no name twice
//	I13  when a fault has passed, the cluster recovers automatically
//	I14  a node that was down never answers "not found" for what was written meanwhile: it answers RETRY until it has caught up
//	I15  a node that the leader reaches never answers "not found" for what was written more than 4.5 s ago
//	I16  a node that the leader reaches becomes ready and answers lookups, even while the fault lasts
//	I17  with at most one wrong clock, a temporary entry ends no more than 1 s early, or 4 s late while the cluster can commit
//	I18  a node that starts alone after a power cut serves every answer that its last log entries do not change
//
// I15 and I16 are checked during the lasting faults (faults_lasting_test.go): slow disks, closed ports, quick restarts, a stopped
// leader, two silent hosts and new addresses.
//
// # Running it
//
//	make chaos DURATION=1h SEED=7
//
// The closing lines say how often each fault came. A violation ends the run. The test then prints the invariant, the latest operations
// on the key, the seed and all steps, and keeps the agents' logs. The same seed gives the same steps, but the load differs in each run.
//
// "make test" has a short run, which always includes both kinds of power cut of all nodes, a crash and a partition. "make test-all" adds a
// run with each fault once. Both share the machine with other tests, so for I7 and I16 they only check that nothing hangs.
//
// Environment variables have the settings:
//
//	CHAOS_DURATION  length of the run
//	CHAOS_SEED      decides the steps
//	CHAOS_FAULTS    names of the faults to choose from, with commas; forgetful-sync comes only if it is named
//	CHAOS_RACE=1    build the agents with the race detector
//	CHAOS_CLOCK=0   no clock faults, which need a changed standard library
//	CHAOS_KEEP=1    keep the logs in any case
//	CHAOS_BINARY    path of an agent that was built before
package chaos
