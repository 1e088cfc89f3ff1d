package service

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/postfix/catalog"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

func oneWatchedFile() []cluster.WatchedFile {
	return []cluster.WatchedFile{{Node: "mx2", Table: "watched", Path: "/etc/postfix/virtual"}}
}

// fileReaders is the Relays of a site whose Postfix on mx2 has these uses for its watched file.
type fileReaders struct {
	noRelays
	uses []catalog.Use
}

func (f fileReaders) UsesOfFile(node, file string) []catalog.Use {
	if node != "mx2" || file != "/etc/postfix/virtual" {
		return nil
	}
	return f.uses
}

// TestSubmit_WatchedTable ensures that a watched table refuses exactly the changes that its watcher would revert, except restores.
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
		var isFileRefused bool
		service := New(Config{
			Node:                   node.Node,
			Sources:                guardedSite{},
			WatchedFiles:           oneWatchedFile,
			IsFileMissingOrRefused: func(name string) bool { return isFileRefused && name == table },
		})
		session := service.Session(auth.Operator())
		job := service.Session(auth.Job())
		opstest.Import(t, node, table, opstest.Pairs("a", "1"))
		added := opstest.Execute(t, node, put("b")).Index
		opstest.Execute(t, node, ban("banned"))

		for name, test := range map[string]struct {
			op            tables.Operation
			options       WriteOptions
			session       *Session // nil means that of the operator
			isFileRefused bool
			wantRefusal   bool
		}{
			"put":           {op: put("c"), wantRefusal: true},
			"delete":        {op: remove("a"), wantRefusal: true},
			"undo":          {op: &tables.UndoEntry{Table: table, Key: []byte("b")}, wantRefusal: true},
			"edit the text": {op: importing(tables.ImportOptions{}), options: WriteOptions{IsEdit: true}, wantRefusal: true},
			"forced put":    {op: put("c"), options: WriteOptions{OverrideSource: true}},
			"temporary put": {op: ban("a")},
			"delete a ban":  {op: remove("banned")},
			"restore":       {op: &tables.RestoreTable{Table: table, Index: added - 1}},

			"import":           {op: importing(tables.ImportOptions{}), wantRefusal: true},
			"merge":            {op: importing(tables.ImportOptions{Merge: true}), wantRefusal: true},
			"forced import":    {op: importing(tables.ImportOptions{}), options: WriteOptions{OverrideSource: true}},
			"equal import":     {op: &tables.ImportTable{Table: table, Entries: opstest.Pairs("a", "1", "b", "new")}},
			"table watch-file": {op: importing(tables.ImportOptions{Way: fsm.WayWatchFile}), wantRefusal: true},
			"the watcher":      {op: importing(tables.ImportOptions{Way: fsm.WayWatchFile}), session: job},

			"import, refused file": {op: importing(tables.ImportOptions{}), isFileRefused: true},
			"merge, refused file":  {op: importing(tables.ImportOptions{Merge: true}), isFileRefused: true},
			"put, refused file":    {op: put("c"), isFileRefused: true, wantRefusal: true},
			"job, refused file":    {op: importing(tables.ImportOptions{Merge: true}), session: job, isFileRefused: true, wantRefusal: true},
		} {
			test.options.DryRun = true
			isFileRefused = test.isFileRefused
			result, err := cmp.Or(test.session, session).Submit(t.Context(), test.op, test.options)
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

// TestSubmit_TemporaryEntryInPublishedTable ensures that a temporary entry is refused if a relay would ignore it, except in an access table,
// and that an existing one can still be ended.
func TestSubmit_TemporaryEntryInPublishedTable(t *testing.T) {
	const table = "watched"
	temporary := func(key, value string, duration time.Duration) *tables.WriteEntry {
		return &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte(value), Details: tables.Details{Expires: time.Now().Add(duration)}}
	}
	aliases := []catalog.Use{{Parameter: "virtual_alias_maps"}}

	testkit.Simulate(t, func(t *testing.T) {
		node := opstest.NewNode(t, nil)
		opstest.Import(t, node, table, opstest.Pairs("ann", "1"))
		opstest.Execute(t, node, temporary("eve", "1", 2*time.Hour))

		for name, test := range map[string]struct {
			uses        []catalog.Use
			op          tables.Operation
			isForced    bool
			wantRefusal bool
		}{
			"new key":      {uses: aliases, op: temporary("bob", "1", time.Hour), wantRefusal: true},
			"existing key": {uses: aliases, op: temporary("ann", "2", time.Hour), wantRefusal: true},
			"other value":  {uses: aliases, op: temporary("eve", "2", time.Hour), wantRefusal: true},
			"prolonged":    {uses: aliases, op: temporary("eve", "1", 3*time.Hour), wantRefusal: true},
			"shortened":    {uses: aliases, op: temporary("eve", "1", time.Hour)},
			"ended":        {uses: aliases, op: &tables.WriteEntry{Table: table, Key: []byte("eve")}},
			"forced":       {uses: aliases, op: temporary("bob", "1", time.Hour), isForced: true},
			"unread file":  {op: temporary("bob", "1", time.Hour)},
			"postscreen":   {uses: []catalog.Use{{Parameter: "postscreen_access_list"}}, op: temporary("bob", "reject", time.Hour)},
			"access table": {
				uses: []catalog.Use{{Parameter: "smtpd_sender_restrictions", Restriction: "check_sender_access"}},
				op:   temporary("bob", "OK", time.Hour),
			},
		} {
			service := New(Config{Node: node.Node, Sources: guardedSite{}, WatchedFiles: oneWatchedFile, Relays: fileReaders{uses: test.uses}})
			result, err := service.Session(auth.Operator()).Submit(t.Context(), test.op, WriteOptions{DryRun: true, OverrideSource: test.isForced})
			if err != nil || api.HasKind(result.Refusal, api.Refused) != test.wantRefusal {
				t.Errorf("%s: error %v, refusal %v", name, err, result.Refusal)
			}
		}
	})
}

// TestAlterTable_WatchedTable ensures that a table is neither dropped nor renamed while its watcher would create it again.
func TestAlterTable_WatchedTable(t *testing.T) {
	const table = "watched"
	drop := &fsm.Drop{Table: table}

	for name, test := range map[string]struct {
		command       fsm.Body
		isEmpty       bool
		isForced      bool
		isFileRefused bool
		wantRefusal   bool
	}{
		"drop":               {command: drop, wantRefusal: true},
		"drop while empty":   {command: drop, isEmpty: true, wantRefusal: true},
		"rename":             {command: &fsm.Rename{Table: table, To: "other"}, wantRefusal: true},
		"forced drop":        {command: drop, isForced: true},
		"drop, refused file": {command: drop, isFileRefused: true},
		"create again":       {command: &fsm.Create{Table: table, Type: dict.TypeHash}},
	} {
		testkit.Simulate(t, func(t *testing.T) {
			node := opstest.NewNode(t, nil)
			service := New(Config{
				Node:                   node.Node,
				Sources:                guardedSite{},
				WatchedFiles:           oneWatchedFile,
				IsFileMissingOrRefused: func(string) bool { return test.isFileRefused },
			})
			opstest.Alter(t, node, &fsm.Create{Table: table, Type: dict.TypeHash})
			if !test.isEmpty {
				opstest.Import(t, node, table, opstest.Pairs("a", "1"))
			}

			_, err := service.Session(auth.Operator()).AlterTable(t.Context(), test.command, WriteOptions{OverrideSource: test.isForced})
			if test.wantRefusal && !api.HasKind(err, api.Refused) || !test.wantRefusal && err != nil {
				t.Errorf("%s: got the error %v, want a refusal: %t", name, err, test.wantRefusal)
			}
		})
	}
}
