package service

import (
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

func oneWatchedFile() []cluster.WatchedFile {
	return []cluster.WatchedFile{{Node: "mx2", Table: "watched", Path: "/etc/postfix/virtual"}}
}

// TestSubmit_WatchedTable ensures that a watched table refuses exactly the changes of permanent values that are no imports or restores.
func TestSubmit_WatchedTable(t *testing.T) {
	const table = "watched"
	put := func(key string) *tables.WriteEntry {
		return &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte("new")}
	}
	remove := func(key string) *tables.WriteEntry {
		return &tables.WriteEntry{Table: table, Key: []byte(key)}
	}
	ban := func(key string) *tables.WriteEntry {
		op := put(key)
		op.Expires = time.Now().Add(time.Hour)
		return op
	}
	importing := func(options tables.ImportOptions) *tables.ImportTable {
		return &tables.ImportTable{Table: table, Options: options, Entries: opstest.Pairs("a", "new")}
	}

	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		session := New(Config{Node: node.Node, Sources: guardedSite{}, WatchedFiles: oneWatchedFile}).Session(auth.Operator())
		opstest.Import(t, node, table, opstest.Pairs("a", "1"))
		added := opstest.Execute(t, node, put("b")).Index
		opstest.Execute(t, node, ban("banned"))

		for name, test := range map[string]struct {
			op          tables.Operation
			options     WriteOptions
			wantRefusal bool
		}{
			"put":           {op: put("c"), wantRefusal: true},
			"delete":        {op: remove("a"), wantRefusal: true},
			"undo":          {op: &tables.UndoEntry{Table: table, Key: []byte("b")}, wantRefusal: true},
			"edit the text": {op: importing(tables.ImportOptions{}), options: WriteOptions{IsEdit: true}, wantRefusal: true},
			"forced put":    {op: put("c"), options: WriteOptions{OverrideSource: true}},
			"temporary put": {op: ban("a")},
			"delete a ban":  {op: remove("banned")},
			"import":        {op: importing(tables.ImportOptions{})},
			"merge":         {op: importing(tables.ImportOptions{Merge: true})},
			"restore":       {op: &tables.RestoreTable{Table: table, Index: added - 1}},
		} {
			test.options.DryRun = true
			result, err := session.Submit(t.Context(), test.op, test.options)
			if err != nil || (result.Refusal != nil) != test.wantRefusal {
				t.Errorf("%s: error %v, refusal %v", name, err, result.Refusal)
			}
		}

		_, err := session.Submit(t.Context(), put("c"), WriteOptions{})
		if !api.HasKind(err, api.Refused) || !strings.Contains(err.Error(), "/etc/postfix/virtual on mx2") {
			t.Errorf("got %v, want a refusal that names the file and its host", err)
		}
		if session.CheckWritable(table) == nil || session.CheckTemporaryWritable(table) != nil {
			t.Error("a front end must offer only temporary changes")
		}
	})
}
