package server

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/keyring"
	"postraft/ops/opstest"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// TestClient_EveryRequest ensures that each request does on a node what its client asks for, and that its answer comes back.
func TestClient_EveryRequest(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, func(cfg *cluster.Config) {
		cfg.Answerers = map[cluster.Topic]cluster.Answerer{cluster.TopicKeyring: (&keyring.Ring{Logger: cfg.Logger}).Answer}
	})
	log := &opstest.Log{}
	c := serveLocal(t, n, func(cfg *serverOptions) {
		cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	ctx := t.Context()
	check := func(what string, got, want any, err error) {
		t.Helper()
		if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, %v; want %v", what, got, err, want)
		}
	}
	refused := func(what string, err error, kind api.Kind) {
		t.Helper()
		var e *api.Error
		if !errors.As(err, &e) || e.Kind != kind {
			t.Errorf("%s: %v, want the kind %s", what, err, kind)
		}
	}
	s, err := c.Status(ctx)
	check("status", s.Name+" "+s.State, "n1 leader", err)
	members, err := c.Members(ctx)
	check("members", len(members), 1, err)
	refused("join", c.WithTimeout(100*time.Millisecond).Join(ctx, []string{testkit.FreePort(t)}), api.Retry)
	if _, err := c.Check(ctx, nil); err != nil {
		t.Error(err)
	}
	relays, err := c.Relays(ctx)
	check("relays", len(relays.Unknown), 0, err)
	configuration, err := c.Configuration(ctx)
	check("configuration", configuration.Fixed, []string{}, err)
	refused("reload without a configuration file", c.Reload(ctx), api.Config)
	_, err = c.Route(ctx, route.Mail{})
	refused("route without an address", err, api.Usage)
	refused("leave", c.Leave(ctx), api.Refused)
	refused("remove", c.Remove(ctx, "n3"), api.NotFound)
	refused("transfer", c.TransferLeader(ctx, "n3"), api.NotFound)
	keys, err := c.Keyring(ctx, keyring.List, "")
	check("keyring", len(keys), 1, err)
	keys, err = c.Keyring(ctx, keyring.Use, "none")
	check("use of an unknown key", keys[0].Refused != "", true, err)

	check("index before a change", c.Index(), 0, nil)
	check("create", nil, nil, c.ChangeTable(ctx, &fsm.Create{Table: "..", Type: "hash", Settings: dict.Settings{MaxEntries: 9}}))
	check("index after a change", c.Index(), n.FSM().State().Index, nil)
	list, err := c.Tables(ctx)
	check("tables", len(list), 2, err)
	values, err := c.Lookup(ctx, "t", [][]byte{[]byte("a"), []byte("nosuch")})
	check("lookup", fmt.Sprint(string(values[0].Value), values[1].Found), "1false", err)
	info, err := c.Table(ctx, "..")
	check("a table with a name that looks like a path", info.Settings.MaxEntries, 9, err)
	check("drop", nil, nil, c.ChangeTable(ctx, &fsm.Drop{Table: ".."}))
	_, err = c.Table(ctx, "..")
	refused("a table that was dropped", err, api.NotFound)

	v, err := c.Get(ctx, "t", []byte("a"), true, true)
	check("get", v.Value, "1", err)
	v, err = c.Get(ctx, "t", []byte("nosuch"), true, false)
	check("get nothing", v.Found, false, err)
	e, err := c.Get(ctx, "t", []byte("A"), false, false)
	check("get a key in capitals", e.Asked+e.Value, "a1", err)
	check("put", nil, nil, c.Put(ctx, "t", []byte("k\xff"), []byte("\xfe"), false))
	v, err = c.Get(ctx, "t", []byte("k\xff"), true, false)
	check("get bytes", string(v.ValueBytes()), "\xfe", err)
	purposes, err := c.Purposes(ctx)
	check("purposes", slices.ContainsFunc(purposes, func(p api.TablePurpose) bool { return p.Table == "t" }), true, err)
	uses, err := c.TableUses(ctx, "t")
	check("uses of a table", fmt.Sprint(uses), "{[] [n1]}", err) // the node of this test has no proxymap server to ask
	h, err := c.History(ctx, "t", []byte("k\xff"))
	check("history", fmt.Sprint(len(h.Events), h.Events[0].Old == nil, h.Events[0].New == nil), "1 true false", err)
	found, err := c.Delete(ctx, "t", []byte("k\xff"), false)
	check("delete", found, true, err)
	newest, err := c.Changes(ctx, tables.Filter{Limit: 1})
	check("changes of all tables", fmt.Sprint(len(newest), newest[0].Table, newest[0].Op), "1tdelete", err)
	undone, err := c.Undo(ctx, "t", []byte("k\xff"), 0, false)
	check("undo", string(undone.Old), "\xfe", err)
	found, err = c.Delete(ctx, "t", []byte("k\xff"), false)
	check("delete what undo has put back", found, true, err)
	found, err = c.Delete(ctx, "t", []byte("k\xff"), false)
	check("delete again", found, false, err)
	_, err = c.Batch(ctx, []api.BatchChange{{Table: "t", Entry: fsm.Entry{Key: "a"}, Delete: true, IfValue: new("0")}})
	refused("batch", err, api.Changed)
	replaced, err := c.Replace(ctx, tables.Replacement{Old: "2", New: "two"})
	check("replace", len(replaced.Changes), 1, err)
	check("find", c.Find(ctx, "two", nil, func(h tables.Hit) error { return errors.New(h.Key) }), "b", nil)
	step, err := c.UndoStep(ctx, replaced.Index, false)
	check("undo of a step", step.Entries, 1, err)
	var entries []string
	err = c.Entries(ctx, "t", []byte("b"), func(k, v []byte) error { entries = append(entries, string(k)+string(v)); return nil })
	check("entries", entries, "[b2 ba3]", err)
	var changes []string
	err = c.Diff(ctx, "t", opstest.Pairs("a", "1", "b", "", "new", ""), func(c fsm.Change) error {
		changes = append(changes, fmt.Sprintf("%s %q %q %v %v", c.Key, c.Old, c.New, c.Old == nil, c.New == nil))
		return nil
	})
	check("diff", strings.Join(changes, "|"), `b "2" "" false false|ba "3" "" false true|new "" "" true false`, err)
	before, err := c.Table(ctx, "t")
	check("table", before.Entries, 3, err)
	r, err := c.Import(ctx, "t", tables.ImportOptions{Merge: true}, opstest.Pairs("x", "1", "y", strings.Repeat("v", dict.MaxValueLen)))
	check("import", fmt.Sprint(r.Table, r.Added, r.Unchanged, r.Index), fmt.Sprint("t", 2, 0, c.Index()), err)
	r, err = c.RestoreVersion(ctx, "t", before.Version, false, false)
	check("restore of a version", r.Removed, 2, err)
	var snapshot bytes.Buffer
	check("save", nil, nil, c.SaveSnapshot(ctx, &snapshot))
	report, err := c.DiffSnapshot(ctx, bytes.NewReader(snapshot.Bytes()), []string{"t"})
	check("dry run of a restore", report.Tables, "[t]", err)
	names, err := c.RestoreSnapshot(ctx, &snapshot, []string{"t"}, false)
	check("restore", names, "[t]", err)
	errEnough := errors.New("enough")
	err = c.Watch(ctx, "t", &before.Version, func(tables.Event) error { return errEnough }, nil)
	check("watch", err, errEnough, nil)
	var whole tables.Step
	err = c.Steps(ctx, "t", "", 0, func(first tables.Step) bool { whole = first; return false })
	check("steps", whole.Whole, true, err)

	banned, err := c.Ban(ctx, "t", []byte("Client"), api.BanRequest{Jail: "j", Host: "h", Value: "REJECT", Duration: "1h"})
	check("ban", banned.Changed, true, err)
	_, err = c.Unban(ctx, "t", []byte{}, api.UnbanRequest{Host: "h"})
	refused("an unban with an empty key", err, api.Usage)
	lifted, err := c.Unban(ctx, "t", []byte("CLIENT"), api.UnbanRequest{Host: "h"})
	check("unban", lifted.Lifted, 1, err)

	sources, err := c.SourceStates(ctx)
	check("sources of a node without any", len(sources), 0, err)
	outdated := client.TableImport{Table: "t", Type: "hash", IfDigest: "outdated", Entries: func(func(key, value []byte) bool) {}}
	if _, err := c.ImportTogether(ctx, []client.TableImport{outdated}); err == nil {
		t.Error("a joint import has ignored its digest")
	}
	_, err = c.SyncSource(ctx, "t", tables.ImportOptions{}, func(int64) {})
	refused("a table without a source", err, api.NotFound)
	refused("forget a source that never was", c.ForgetSource(ctx, "t"), api.NotFound)

	_, err = c.RecordAdoptedFiles(ctx, []api.AdoptedFile{{Table: "t", Path: "relative"}})
	refused("an adopted file with a relative path", err, api.BadData)
	_, err = c.MergeFiles(ctx, api.MergeRequest{Action: "unknown"})
	refused("an unknown action for a held version", err, api.BadData)
	unreadable, err := c.CheckFileAccess(ctx, []api.AdoptedFile{{Table: "t", Path: t.TempDir() + "/missing"}})
	check("a file that the agent cannot read", unreadable["t"] != "", true, err)

	text, err := c.CreateToken(ctx, api.Token{Name: "n"})
	check("create a token", strings.HasPrefix(text, "n."), true, err)
	tokens, err := c.Tokens(ctx)
	check("tokens", fmt.Sprint(len(tokens), tokens[0].Hash), "1 []", err)
	edited, err := c.EditToken(ctx, "n", api.TokenChange{Write: new(true)})
	check("edit a token", edited.Write, true, err)
	applied, err := c.Apply(ctx, fstest.MapFS{"applied": {Data: []byte("k v\n")}}, []string{"applied"}, false)
	check("apply", applied.Changed, true, err)
	applied, err = c.ApplyUnchecked(ctx, fstest.MapFS{"applied": {Data: []byte("k v\n")}}, []string{"applied"})
	check("unchecked apply", applied.Changed, false, err)
	_, err = c.Apply(ctx, fstest.MapFS{"applied": {Data: []byte("k other\n")}}, []string{"applied", "missing"}, false)
	refused("a directory with an unreadable file", err, api.BadData)
	check("revoke a token", nil, nil, c.RevokeToken(ctx, "n"))
	var export strings.Builder
	check("export", nil, nil, c.Export(ctx, "t", &export))
	check("text", export.String(), "a\t1\nb\t2\nba\t3\n", nil)
	check("add a member", nil, nil, c.EditMembers(ctx, "t", []byte("a"), client.MemberEdit{Add: []string{"ann@example.com"}}, false))
	alias, err := c.Get(ctx, "t", []byte("a"), false, false)
	check("members", alias.Value, "1, ann@example.com", err)

	onlyForScripts := []string{"GET /v1/openapi.json", "PATCH /v1/tables/{table}", "DELETE /v1/tables/{table}",
		"POST /v1/people/arrival", "POST /v1/people/name-change", "POST /v1/people/departure"}
	for _, pattern := range apiPatterns() {
		if slices.Contains(onlyForScripts, pattern) {
			continue
		}
		testkit.Eventually(t, "the server has answered "+pattern, func() error {
			if !strings.Contains(log.String(), "request="+strconv.Quote(pattern)+" ") {
				return errors.New("no method of the client sends it")
			}
			return nil
		})
	}
}

// TestClient_Errors ensures that a missing table is told apart from a missing key, and that errors say what has happened.
func TestClient_Errors(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	c := serveLocal(t, n, nil)
	wants := func(what string, err error, kind api.Kind, text string) {
		t.Helper()
		var e *api.Error
		if !errors.As(err, &e) || e.Kind != kind || !strings.Contains(e.Text, text) {
			t.Errorf("%s: %#v, want %s: %s", what, err, kind, text)
		}
	}
	wants("drop of a missing table", c.ChangeTable(t.Context(), &fsm.Drop{Table: "none"}), api.NotFound, "none")
	wants("put to a missing table", c.Put(t.Context(), "none", []byte("a"), []byte("1"), false), api.NoTable, "none")
	wants("bad table name", c.Put(t.Context(), "bad/name", nil, nil, false), api.BadData, "bad/name")
	wants("NUL in a key", c.Put(t.Context(), "t", []byte("a\x00b"), nil, false), api.BadData, "")
	n.Close()
	wants("put to a node that has ended", c.Put(t.Context(), "t", []byte("a"), []byte("1"), false), api.Retry, "; nothing was changed")
}

// TestClient_OtherVersion ensures that an agent with another version of the API is named as such.
func TestClient_OtherVersion(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(api.VersionHeader, "2")
		w.Write([]byte("{}"))
	})}
	done := make(chan struct{})
	go func() { defer close(done); srv.Serve(ln) }()
	defer func() { srv.Close(); <-done }()
	var e *api.Error
	if _, err := client.New(path, testkit.LongPatience).Status(t.Context()); !errors.As(err, &e) ||
		!strings.Contains(e.Text, `version "2"`) {
		t.Errorf("got %v", err)
	}
}

// TestServer_UnknownRequest ensures that what a newer client asks is refused by name.
func TestServer_UnknownRequest(t *testing.T) {
	c := serveLocal(t, tables.Node{}, nil)
	for request, want := range map[string]string{"/v1/frobnicate {}": "/v1/frobnicate", `/v1/tokens {"nosuch":1}`: "nosuch"} {
		path, body, _ := strings.Cut(request, " ")
		c.raw(t).wants(400, want, "POST", path, body)
	}
}

// TestClient_ImportKnown ensures that entries are sent only to an agent that wants them.
func TestClient_ImportKnown(t *testing.T) {
	t.Parallel()
	c := serveLocal(t, opstest.NewNode(t, nil), nil)
	const count = 50_000
	read := 0
	entries := func(yield func(k, v []byte) bool) {
		for i := range count {
			if read++; !yield(fmt.Appendf(nil, "user%06d@example.com", i), []byte("mailbox")) {
				return
			}
		}
	}
	digest := packed.DigestOf(entries).String()
	for i, want := range []tables.ImportResult{{Added: count, Removed: 3}, {Unchanged: count}} {
		read = 0
		got, err := c.Import(t.Context(), "t", tables.ImportOptions{Digest: digest, Force: true}, entries)
		if got.Added != want.Added || got.Removed != want.Removed || got.Unchanged != want.Unchanged || err != nil {
			t.Errorf("import %d: %+v %v", i, got, err)
		}
	}
	if read > count/10 { // a buffer full of them waits
		t.Errorf("%d entries were made ready for an agent that has them", read)
	}
}

// TestClient_Lookup ensures that many keys, and large ones, are answered in their order.
func TestClient_Lookup(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	c := serveLocal(t, n, nil)
	const lookupKeys, lookupBytes = 2000, 256 << 10 // the limits of one request
	var keys [][]byte
	for i := range 2*lookupKeys + 1 {
		keys = append(keys, fmt.Appendf(nil, "none%d", i))
	}
	long := bytes.Repeat([]byte("k\xff"), dict.MaxKeyLen/2)
	for range 3 * lookupBytes / len(long) {
		keys = append(keys, long)
	}
	opstest.Fill(t, n, opstest.Pairs("a", "1", "b", "2", string(long), "long"))
	keys[5], keys[lookupKeys] = []byte("a"), []byte("b")
	values, err := c.Lookup(t.Context(), "t", keys)
	if err != nil || len(values) != len(keys) {
		t.Fatalf("%d values, %v", len(values), err)
	}
	for i, v := range values {
		want := map[string]string{"a": "1", "b": "2", string(long): "long"}[string(keys[i])]
		if v.Found != (want != "") || string(v.Value) != want {
			t.Errorf("%.20s: %v, want %q", keys[i], v, want)
		}
	}
}
