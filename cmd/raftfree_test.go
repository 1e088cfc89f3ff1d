package cmd

// Each package has a test program, and Raft with its libraries makes such a program slow to link. Most packages need no node. This file
// keeps Raft out of them, and out of the packages that nearly all others import.

import (
	"slices"
	"strings"
	"testing"
)

// raftLibraries are the modules that only a program with a node needs.
var raftLibraries = []string{
	"github.com/hashicorp/raft",
	"github.com/hashicorp/raft-boltdb",
	"github.com/hashicorp/memberlist",
	"go.etcd.io/bbolt",
}

// raftFreeFolders link none of raftLibraries, in their code or in their tests. Each stands for all packages below it too.
var raftFreeFolders = []string{
	"dict",
	"fsm",
	"proxy",
	"ops/host",
	"ops/postfix",
	"ops/route",
	"ops/relays/mta",
	"ops/relays/syntax",
	"ops/connection",
	"ops/check/internal",
	"ops/check/offline",
}

// An importGraph has what each package of this module imports, by import path.
type importGraph map[string][]string

// readImportGraph returns the imports of all packages, without those of their tests.
func readImportGraph(t *testing.T) importGraph {
	t.Helper()
	graph := importGraph{}
	for _, file := range parseSources(t, "cluster", "cmd", "dict", "fsm", "ops", "proxy") {
		if !file.isTest {
			graph[file.pkg] = append(graph[file.pkg], file.imports...)
		}
	}
	return graph
}

// findChain returns a shortest chain of imports that leads from one of the packages start to one that isTarget accepts, or "".
func (g importGraph) findChain(start []string, isTarget func(pkg string) bool) string {
	chains := map[string][]string{}
	for _, pkg := range start {
		chains[pkg] = []string{pkg}
	}
	for queue := slices.Clone(start); len(queue) > 0; queue = queue[1:] {
		pkg := queue[0]
		if isTarget(pkg) {
			return strings.Join(chains[pkg], " -> ")
		}
		for _, imported := range g[pkg] {
			if chains[imported] == nil {
				chains[imported] = append(slices.Clone(chains[pkg]), imported)
				queue = append(queue, imported)
			}
		}
	}
	return ""
}

func isRaftLibrary(pkg string) bool {
	return under(pkg, raftLibraries...)
}

// TestRaftFree_Folders ensures that neither the code nor the tests of raftFreeFolders link Raft.
func TestRaftFree_Folders(t *testing.T) {
	graph := readImportGraph(t)
	if graph.findChain([]string{"postraft/ops/tables"}, isRaftLibrary) == "" {
		t.Fatal("ops/tables does not lead to Raft: the test looks for the wrong libraries")
	}
	for _, file := range parseSources(t, raftFreeFolders...) {
		if chain := graph.findChain(file.imports, isRaftLibrary); chain != "" {
			t.Errorf("%s links Raft: %s", file.path, chain)
		}
	}
}

// TestRaftFree_API ensures that a package can return an error or a warning of ops/api without linking a node or the proxymap server.
func TestRaftFree_API(t *testing.T) {
	isForbidden := func(pkg string) bool {
		return isRaftLibrary(pkg) || pkg == "postraft/proxy"
	}
	if chain := readImportGraph(t).findChain([]string{"postraft/ops/api"}, isForbidden); chain != "" {
		t.Errorf("ops/api links too much: %s", chain)
	}
}
