// Package opstest has the nodes and tables that the tests of the packages below ops share. No program imports it. The fixtures that need
// no node are in package hosttest.
package opstest

import (
	"iter"
	"strings"
	"sync"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/fsm"
	"postraft/ops/tables"
)

// NewNode starts a cluster of one node, which runs until the test ends. Its table "t" has the entries a=1, b=2 and
// ba=3. edit, if not nil, can change the configuration before the start.
func NewNode(t testing.TB, edit func(*cluster.Config)) tables.Node {
	t.Helper()
	node := tables.Node{Node: clustertest.New(t, 1, edit).Nodes[0].Node}
	Fill(t, node, Pairs("a", "1", "b", "2", "ba", "3"))
	return node
}

// Fill replaces the content of the table "t".
func Fill(t testing.TB, node tables.Node, entries iter.Seq2[[]byte, []byte]) {
	t.Helper()
	Import(t, node, "t", entries)
}

// Import replaces the content of a hash table, and creates it if necessary. No guard applies.
func Import(t testing.TB, node tables.Node, table string, entries iter.Seq2[[]byte, []byte]) {
	t.Helper()
	Execute(t, node, &tables.ImportTable{
		Table:   table,
		Options: tables.ImportOptions{Force: true},
		Entries: entries,
	})
}

// Alter creates, configures, renames or drops a table.
func Alter(t *testing.T, node tables.Node, command fsm.Body) {
	t.Helper()
	Execute(t, node, &tables.AlterTable{Command: command})
}

// Execute carries out an operation without any guard, and fails the test if that does not work.
func Execute(t testing.TB, node tables.Node, op tables.Operation) tables.Result {
	t.Helper()
	result, err := node.Execute(t.Context(), op, tables.ExecuteOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// Pairs yields entries from alternating keys and values. The keys must be in ascending order.
func Pairs(keysAndValues ...string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for i := 0; i < len(keysAndValues); i += 2 {
			if !yield([]byte(keysAndValues[i]), []byte(keysAndValues[i+1])) {
				return
			}
		}
	}
}

// A Log collects log output. A test can read it while other goroutines write.
type Log struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns everything that has been written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
