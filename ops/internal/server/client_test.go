package ops

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/keyring"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// TestClient_EveryRequest ensures that each request does on a node what its client asks for, and that its answer comes back.
func TestClient_EveryRequest(t *testing.T) {
	t.Parallel()
	n := newNode(t, func(cfg *cluster.Config) {
		cfg.Answerers = map[cluster.Topic]cluster.Answerer{cluster.TopicKeyring: (&keyring.Ring{Logger: cfg.Logger}).Answer}
	})
	log := &logLines{}
	c := serve(t, n, func(cfg *ServerConfig) {
		cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	ctx := t.Context()
	check := func(what string, got, want any, err error) {
		t.Helper()
		if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: got %v, %v; want %v", what, got, err, want)
		}
	}
	refused := func(what string, err error, kind Kind) {
		t.Helper()
		var e *Error
		if !errors.As(err, &e) || e.Kind != kind {
			t.Errorf("%s: %v, want the kind %s", what, err, kind)
		}
	}
	s, err := c.Status(ctx)
	check("status", s.Name+" "+s.State, "n1 leader", err)
	members, err := c.Members(ctx)
	check("members", len(members), 1, err)
	refused("join", c.WithTimeout(100*time.Millisecond).Join(ctx, []string{testkit.FreePort(t)}), Retry)
	_, err = c.Route(ctx, route.Mail{})
	refused("route without an address", err, Usage)
	refused("leave", c.Leave(ctx), Refused)
	refused("remove", c.Remove(ctx, "n3"), NotFound)
	refused("transfer", c.TransferLeader(ctx, "n3"), NotFound)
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
	refused("a table that was dropped", err, NotFound)

	v, err := c.Get(ctx, "t", []byte("a"), true, true)
	check("get", v.Value, "1", err)
	v, err = c.Get(ctx, "t", []byte("nosuch"), true, false)
	check("get nothing", v.Found, false, err)
	e, err := c.Get(ctx, "t", []byte("A"), false, false)
	check("get a key in capitals", e.Asked+e.Value, "a1", err)
	check("put", nil, nil, c.Put(ctx, "t", []byte("k\xff"), []byte("\xfe"), false))
	v, err = c.Get(ctx, "t", []byte("k\xff"), true, false)
	check("get bytes", string(v.ValueBytes()), "\xfe", err)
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
	_, err = c.Batch(ctx, []BatchChange{{Table: "t", Entry: fsm.Entry{Key: "a"}, Delete: true, IfValue: new("0")}})
	refused("batch", err, Changed)
	replaced, err := c.Replace(ctx, tables.Replacement{Old: "2", New: "two"})
	check("replace", len(replaced.Changes), 1, err)
	check("find", c.Find(ctx, "two", nil, func(h tables.Hit) error { return errors.New(h.Key) }), "b", nil)
	step, err := c.UndoStep(ctx, replaced.Index, false)
	check("undo of a step", step.Entries, 1, err)
	var entries []string
	err = c.Entries(ctx, "t", []byte("b"), func(k, v []byte) error { entries = append(entries, string(k)+string(v)); return nil })
	check("entries", entries, "[b2 ba3]", err)
	var changes []string
	err = c.Diff(ctx, "t", pairs("a", "1", "b", "", "new", ""), func(c fsm.Change) error {
		changes = append(changes, fmt.Sprintf("%s %q %q %v %v", c.Key, c.Old, c.New, c.Old == nil, c.New == nil))
		return nil
	})
	check("diff", strings.Join(changes, "|"), `b "2" "" false false|ba "3" "" false true|new "" "" true false`, err)
	before, err := c.Table(ctx, "t")
	check("table", before.Entries, 3, err)
	r, err := c.Import(ctx, "t", tables.ImportOptions{Merge: true}, pairs("x", "1", "y", strings.Repeat("v", dict.MaxValueLen)))
	check("import", fmt.Sprint(r.Table, r.Added, r.Unchanged, r.Index), fmt.Sprint("t", 2, 0, c.Index()), err)
	r, err = c.RestoreVersion(ctx, "t", before.Version, false, false)
	check("restore of a version", r.Removed, 2, err)
	var snapshot bytes.Buffer
	check("save", nil, nil, c.SaveSnapshot(ctx, &snapshot))
	names, err := c.RestoreSnapshot(ctx, &snapshot, []string{"t"}, false)
	check("restore", names, "[t]", err)
	errEnough := errors.New("enough")
	err = c.Watch(ctx, "t", &before.Version, func(tables.Event) error { return errEnough }, nil)
	check("watch", err, errEnough, nil)
	var whole tables.Step
	err = c.Steps(ctx, "t", "", 0, func(first tables.Step) bool { whole = first; return false })
	check("steps", whole.Whole, true, err)

	_, err = c.SourceStates(ctx)
	refused("sources of a node without an agent", err, Retry)
	_, err = c.SyncSource(ctx, "t", tables.ImportOptions{}, func(int64) {})
	refused("a table without a source", err, NotFound)

	text, err := c.CreateToken(ctx, Token{Name: "n"})
	check("create a token", strings.HasPrefix(text, "n."), true, err)
	tokens, err := c.Tokens(ctx)
	check("tokens", fmt.Sprint(len(tokens), tokens[0].Hash), "1 []", err)
	check("revoke a token", nil, nil, c.RevokeToken(ctx, "n"))
	var export strings.Builder
	check("export", nil, nil, c.Export(ctx, "t", &export))
	check("text", export.String(), "a\t1\nb\t2\nba\t3\n", nil)

	for pattern := range (&Server{}).endpoints() {
		if pattern == "/v1/" || pattern == "GET /v1/openapi.json" {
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

// TestClassify ensures that every error has its kind, and keeps its text.
func TestClassify(t *testing.T) {
	for _, tt := range []struct {
		err  error
		kind Kind
	}{
		{dict.ErrRetry, Retry}, {dict.ErrUnknownOutcome, UnknownOutcome}, {dict.ErrNoTable, NoTable}, {dict.ErrReadOnly, Config},
		{dict.ErrBadSource, BadData}, {context.DeadlineExceeded, Retry}, {errors.New("boom"), Internal},
		{cluster.ErrRefused, Refused}, {fsm.ErrExists, Exists}, {fsm.ErrTooMuch, BadData}, {tables.ErrForgotten, NotFound},
		{&os.PathError{Op: "open", Path: "x", Err: os.ErrPermission}, Denied},
		{&os.PathError{Op: "open", Path: "x", Err: os.ErrNotExist}, BadData},
		{Errorf(Denied, "no").Advise("do this"), Denied},
	} {
		if e := Classify(fmt.Errorf("write: %w", tt.err)); e.Kind != tt.kind || !strings.Contains(e.Text, "no") &&
			!strings.Contains(e.Text, tt.err.Error()) {
			t.Errorf("%v became %#v, want kind %s", tt.err, e, tt.kind)
		}
	}
}

// TestClient_Errors ensures that a missing table is told apart from a missing key, and that errors say what has happened.
func TestClient_Errors(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	c := serve(t, n, nil)
	wants := func(what string, err error, kind Kind, text string) {
		t.Helper()
		var e *Error
		if !errors.As(err, &e) || e.Kind != kind || !strings.Contains(e.Text, text) {
			t.Errorf("%s: %#v, want %s: %s", what, err, kind, text)
		}
	}
	wants("drop of a missing table", c.ChangeTable(t.Context(), &fsm.Drop{Table: "none"}), NotFound, "none")
	wants("put to a missing table", c.Put(t.Context(), "none", []byte("a"), []byte("1"), false), NoTable, "none")
	wants("bad table name", c.Put(t.Context(), "bad/name", nil, nil, false), BadData, "bad/name")
	wants("NUL in a key", c.Put(t.Context(), "t", []byte("a\x00b"), nil, false), BadData, "")
	n.Close()
	wants("put to a node that has ended", c.Put(t.Context(), "t", []byte("a"), []byte("1"), false), Retry, "; nothing was changed")
}

// TestClient_AgentRestarts ensures that a request waits for an agent that was there a moment ago, and that a write is sent again
// only if the agent has not taken it.
func TestClient_AgentRestarts(t *testing.T) {
	t.Parallel()
	c := serve(t, newNode(t, nil), nil)
	path := filepath.Join(shortDir(t), "admin.sock")
	// stopping accepts one connection and closes it after it has read this much. Then the socket is gone, until another agent
	// has started.
	stopping := func(read func(net.Conn)) {
		ln, err := net.Listen("unix", path)
		if err != nil {
			t.Error(err)
			return
		}
		conn, err := ln.Accept()
		ln.Close()
		if err != nil {
			t.Error(err)
			return
		}
		read(conn)
		conn.Close()
		time.Sleep(2 * retryInterval)
		if err := os.Symlink(c.path, path); err != nil {
			t.Error(err)
		}
	}
	header := func(conn net.Conn) { conn.Read(make([]byte, 4096)) }
	body := func(conn net.Conn) {
		header(conn)
		io.WriteString(conn, "HTTP/1.1 100 Continue\r\n\r\n")
		header(conn)
	}
	ctx := t.Context()
	put := func(c *Client) error { return c.Put(ctx, "t", []byte("k"), []byte("v"), false) }
	get := func(c *Client) error { _, err := c.Get(ctx, "t", []byte("a"), true, true); return err }
	for _, tt := range []struct {
		what    string
		read    func(net.Conn)
		request func(*Client) error
		unknown bool
	}{
		{"write that was not taken", header, put, false}, {"write that was taken", body, put, true},
		{"read that was taken", header, get, false},
	} {
		var agent sync.WaitGroup
		agent.Go(func() { stopping(tt.read) })
		err := tt.request(NewClient(path, 10*time.Second))
		agent.Wait()
		var e *Error
		if unknown := errors.As(err, &e) && e.Kind == UnknownOutcome; unknown != tt.unknown || !unknown && err != nil {
			t.Errorf("%s: %v", tt.what, err)
		}
		os.Remove(path)
	}
}

// TestClient_NoAgent ensures that an agent that is not there, or not ours to ask, is told apart.
func TestClient_NoAgent(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chtimes(dir, time.Time{}, time.Now().Add(-time.Hour)); err != nil { // no agent was there lately
		t.Fatal(err)
	}
	var e *Error
	_, err := NewClient(filepath.Join(dir, "none"), time.Minute).Status(t.Context())
	if !errors.As(err, &e) || e.Kind != NoAgent || e.Next == "" {
		t.Errorf("no socket: %#v", err)
	}
	path := filepath.Join(dir, "dead")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	ln.(*net.UnixListener).SetUnlinkOnClose(false)
	ln.Close()
	if _, err := NewClient(path, time.Second).Status(t.Context()); !errors.As(err, &e) || e.Kind != NoAgent {
		t.Errorf("dead socket: %#v", err)
	}
	s, err := Listen(ServerConfig{Path: path, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatalf("listen in place of a dead agent: %v", err)
	}
	done := make(chan error)
	go func() { done <- s.Serve() }()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of the socket: %v %v, want 0600", info.Mode(), err)
	}
	if _, err := Listen(ServerConfig{Path: path}); err == nil || !strings.Contains(err.Error(), "another process") {
		t.Errorf("second agent on one socket: %v", err)
	}
	s.Shutdown(t.Context())
	<-done
	if _, err := os.Lstat(path); err == nil {
		t.Error("the socket is still there after the end")
	}
}

// TestClient_Timeout ensures that a write without an end in time is reported by the agent as one of unknown
// outcome, and that an agent that says nothing at all does not hold the client, and gets nothing to carry out.
func TestClient_Timeout(t *testing.T) {
	t.Parallel()
	disk := &testkit.Disk{}
	c := serve(t, newNode(t, func(cfg *cluster.Config) { cfg.LogFault = disk.Fault }), nil)
	disk.Slow(time.Minute)
	defer disk.Heal()
	var e *Error
	err := c.WithTimeout(50*time.Millisecond).Put(t.Context(), "t", []byte("k"), []byte("v"), false)
	if !errors.As(err, &e) || e.Kind != UnknownOutcome {
		t.Errorf("slow agent: %#v", err)
	}
	path := filepath.Join(t.TempDir(), "mute")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	mute := NewClient(path, 10*time.Millisecond)
	if err := mute.Put(t.Context(), "t", []byte("k"), []byte("v"), false); !errors.As(err, &e) ||
		e.Kind != Retry || !strings.Contains(e.Text, "no answer") || !strings.Contains(e.Text, "nothing was changed") {
		t.Errorf("mute agent, write: %#v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := mute.Status(ctx); !errors.As(err, &e) || e.Kind != Retry || e.Text != "interrupted" {
		t.Errorf("interrupted: %#v", err)
	}
}

// TestServer_CutImport ensures that an upload that breaks off, at whatever point, never becomes an import.
func TestServer_CutImport(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	c := serve(t, n, nil)
	var whole bytes.Buffer
	fsm.WriteChanges(&whole, fsm.Additions(func(yield func(k, v []byte) bool) {
		for i := range 50 {
			if !yield(fmt.Appendf(nil, "key%02d", i), []byte("value")) {
				return
			}
		}
	}))
	post := func(body io.Reader) error {
		return c.do(t.Context(), request{method: "PUT", path: apiPath("tables", "t"), query: url.Values{"force": {""}},
			media: entriesType, body: body, into: new(any), effect: acts})
	}
	entries := func() int { return n.Status().Tables[0].Entries }
	for length := 0; length < whole.Len(); length += 7 {
		// A body that ends early and properly for HTTP: only the missing end of the stream tells.
		var e *Error
		if err := post(bytes.NewReader(whole.Bytes()[:length])); !errors.As(err, &e) || e.Kind != Retry {
			t.Fatalf("cut after %d bytes: %v", length, err)
		}
	}
	// A connection that breaks.
	conn, err := net.Dial("unix", c.path)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(conn, "PUT /v1/tables/t HTTP/1.1\r\nHost: agent\r\nContent-Type: %s\r\n", entriesType)
	fmt.Fprint(conn, "Transfer-Encoding: chunked\r\n\r\n4\r\n\x02k\x00\x02\r\n") // one chunk, and no last one
	conn.Close()
	if entries() != 3 {
		t.Errorf("a cut import has left %d entries", entries())
	}
	if err := post(bytes.NewReader(whole.Bytes())); err != nil || entries() != 50 {
		t.Errorf("whole import: %v, %d entries", err, entries())
	}
}

// TestClient_CutDownload ensures that a stream of the agent that breaks off is an error, and that a failure of the caller's
// writer is not taken for that.
func TestClient_CutDownload(t *testing.T) {
	t.Parallel()
	c := serve(t, newNode(t, nil), nil)
	var e *Error
	if err := cutting(t, c, 250).SaveSnapshot(t.Context(), io.Discard); !errors.As(err, &e) || e.Kind != Retry {
		t.Errorf("cut snapshot: %v", err)
	}
	if err := c.SaveSnapshot(t.Context(), failingWriter{}); err == nil || err.Error() != "no space" {
		t.Errorf("full disk: %v", err)
	}
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("no space") }

// TestClient_OtherVersion ensures that an agent with another version of the API is named as such.
func TestClient_OtherVersion(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	ln, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(apiHeader, "2")
		w.Write([]byte("{}"))
	})}
	done := make(chan struct{})
	go func() { defer close(done); srv.Serve(ln) }()
	defer func() { srv.Close(); <-done }()
	var e *Error
	if _, err := NewClient(path, time.Second).Status(t.Context()); !errors.As(err, &e) ||
		!strings.Contains(e.Text, `version "2"`) {
		t.Errorf("got %v", err)
	}
}

// TestServer_UnknownRequest ensures that what a newer client asks is refused by name.
func TestServer_UnknownRequest(t *testing.T) {
	c := serve(t, tables.Node{}, nil)
	for request, want := range map[string]string{"/v1/frobnicate {}": "/v1/frobnicate", `/v1/tokens {"nosuch":1}`: "nosuch"} {
		path, body, _ := strings.Cut(request, " ")
		resp, err := c.http.Post("http://agent"+path, "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		if e := readError(resp); e.Kind != Usage || !strings.Contains(e.Text, want) {
			t.Errorf("%s: %v", request, e)
		}
		resp.Body.Close()
	}
}

// TestClient_ImportKnown ensures that entries are sent only to an agent that wants them.
func TestClient_ImportKnown(t *testing.T) {
	t.Parallel()
	c := serve(t, newNode(t, nil), nil)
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
	n := newNode(t, nil)
	c := serve(t, n, nil)
	var keys [][]byte
	for i := range 2*lookupKeys + 1 {
		keys = append(keys, fmt.Appendf(nil, "none%d", i))
	}
	long := bytes.Repeat([]byte("k\xff"), dict.MaxKeyLen/2)
	for range 3 * lookupBytes / len(long) {
		keys = append(keys, long)
	}
	fill(t, n, pairs("a", "1", "b", "2", string(long), "long"))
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
