// Package simulation tests cluster membership with real nodes on a simulated network and clock. It contains only tests.
//
// TestExplore draws random scenarios: nodes start, stop, crash, join, leave, are removed, lose their disk, change or reuse an
// address, get the wrong secret and are partitioned, at round-trip times of 0 to 300 ms. All the while it writes keys, and checks that
//
//   - no acknowledged write is lost, and no node's tables go back in time;
//   - no node answers "not found" for an acknowledged write if it could have learned that it is behind;
//   - there is only one cluster;
//   - a connected majority of the voters elects a leader;
//   - no node is expelled unless somebody has asked for that;
//   - containers that are replaced by ready ones all leave within their grace period.
//
// A failure prints the seed and the steps. A seed fixes the steps, but not the nodes' own random choices or the order in which
// goroutines run, so a failure may need several runs to repeat.
//
//	make explore SCENARIOS=2000      seeds 1 to 2000
//	make explore SEED=17 SCENARIOS=1 one seed; set POSTRAFT_TEST_LOG=1 to see the nodes' logs
//
// The other tests are fixed scenarios for particular faults. They take minutes of simulated time and less than a second of real
// time each.
package simulation
