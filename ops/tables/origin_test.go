package tables_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// origins returns node, way and new value of each change of a key, as a node remembers them.
func origins(t *testing.T, n *clustertest.Node, key string) (list []string) {
	t.Helper()
	h, err := on(n).History("t", []byte(key))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range h.Events {
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s %s %s", e.Node, e.Way, e.New)))
	}
	return list
}

func one(key, value string) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) { yield([]byte(key), []byte(value)) }
}

// TestNode_Origin ensures that every node tells on which one, and by what means, a change was made, also after it has
// read its log again.
func TestNode_Origin(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.Nodes[0].Create("t")
		var writing sync.WaitGroup
		for i, way := range []fsm.Way{fsm.WayProxywrite, fsm.WayCommand} { // at once, so that some share a command
			for j := range 20 {
				writing.Go(func() {
					key := fmt.Appendf(nil, "%d/%d", i, j)
					if err := on(c.Nodes[1]).Table("t", way).Update(t.Context(), key, []byte("1")); err != nil {
						t.Error(err)
					}
				})
			}
		}
		writing.Wait()
		if _, err := importInto(t.Context(), on(c.Nodes[2]), "t", tables.ImportOptions{Merge: true}, one("0/0", "2")); err != nil {
			t.Fatal(err)
		}
		version := c.Nodes[2].Status().Tables[0].Version
		proxywrite := on(c.Nodes[0]).Table("t", fsm.WayProxywrite)
		if found, err := proxywrite.DeleteIf(t.Context(), []byte("0/0"), []byte("2")); !found ||
			err != nil {
			t.Fatal(found, err)
		}
		if _, err := attempt(t.Context(), on(c.Nodes[1]), &tables.RestoreTable{Table: "t", Index: version}); err != nil {
			t.Fatal(err)
		}
		if err := alter(t.Context(), on(c.Nodes[0]), &fsm.Drop{Table: "t"}); err != nil {
			t.Fatal(err)
		}
		watched := tables.ImportOptions{Way: fsm.WayWatchFile}
		if _, err := importInto(t.Context(), on(c.Nodes[0]), "t", watched, one("0/0", "3")); err != nil {
			t.Fatal(err)
		}
		c.Agree()
		check := func(n *clustertest.Node) {
			t.Helper()
			want := []string{"n2 proxywrite 1", "n3 import 2", "n1 proxywrite", "n2 restore 2", "n1 command", "n1 watch-file 3"}
			if got := origins(t, n, "0/0"); !slices.Equal(got, want) {
				t.Errorf("%s: %q, want %q", n.Config.Name, got, want)
			}
			for j := range 20 {
				if got := origins(t, n, fmt.Sprintf("1/%d", j)); got[0] != "n2 command 1" {
					t.Errorf("%s: %q", n.Config.Name, got)
				}
			}
		}
		for _, n := range c.Nodes {
			check(n)
		}
		c.Nodes[2].Kill()
		c.Nodes[2].Start()
		c.Nodes[2].WaitReady()
		check(c.Nodes[2])
	})
}
