package ops

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"postraft/cluster"
	"postraft/fsm"
	"postraft/ops/keyring"
	"postraft/ops/tables"
)

// A Client sends requests to the agent on a unix socket. The errors of its methods are an *Error, or come from a function or
// writer of the caller. The methods may be called from several goroutines.
//
// While the agent is being restarted, a request waits for it for up to restartWait.
type Client struct {
	Local bool              // read the tables of the node as they are, instead of waiting for the newest changes
	Warn  func(text string) // called when there is no leader and the tables may be old; may be nil

	path    string // of the socket, or the URL of an agent on another host
	url     string // for HTTP requests
	token   string // for an agent on another host; empty for the socket
	timeout time.Duration
	http    *http.Client
	index   atomic.Uint64
}

// NewClient returns a client of the agent whose admin.sock is at path. timeout limits how long the agent may take for a
// request. For a stream, it limits each read instead.
func NewClient(path string, timeout time.Duration) *Client {
	return newClient(path, "", timeout, &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}})
}

// NewRemoteClient returns a client of the agent at a URL, such as https://mx1.example.com:7953. If fingerprint is not empty, the
// certificate must have this SHA-256. Otherwise this host must trust its CA.
func NewRemoteClient(url, token, fingerprint string, timeout time.Duration) *Client {
	c := newClient(strings.TrimSuffix(url, "/"), token, timeout, &http.Transport{TLSClientConfig: trustOnly(fingerprint)})
	c.url = c.path
	return c
}

func newClient(path, token string, timeout time.Duration, transport *http.Transport) *Client {
	transport.DisableKeepAlives, transport.DisableCompression = true, true
	// With "Expect: 100-continue", the body is sent only when the agent asks for it. The timer in Client.do limits the wait.
	transport.ExpectContinueTimeout = maxTimeout
	return &Client{path: path, url: "http://agent", token: token, timeout: timeout, http: &http.Client{Transport: transport}}
}

// Index returns the raft index of the last change made with this client, or 0. A node whose tables have applied it shows all
// changes of the client.
func (c *Client) Index() uint64 { return c.index.Load() }

// WithTimeout returns a client of the same agent with another timeout.
func (c *Client) WithTimeout(timeout time.Duration) *Client {
	return &Client{Local: c.Local, Warn: c.Warn, path: c.path, url: c.url, token: c.token, timeout: timeout, http: c.http}
}

// Status returns what the node knows about itself and the cluster.
func (c *Client) Status(ctx context.Context) (s Status, err error) {
	return s, c.do(ctx, request{path: apiPath("status"), into: &s})
}

// Members lists the members of the cluster.
func (c *Client) Members(ctx context.Context) (members []cluster.Member, err error) {
	return members, c.do(ctx, request{path: apiPath("members"), into: &members})
}

// act sends a request that changes the cluster.
func (c *Client) act(ctx context.Context, method string, query url.Values, path ...string) error {
	return c.do(ctx, request{method: method, path: apiPath(path...), query: query, into: new(any), effect: acts})
}

// Join makes the node join the cluster whose members have these gossip addresses.
func (c *Client) Join(ctx context.Context, addresses []string) error {
	return c.act(ctx, "POST", url.Values{"address": addresses}, "join")
}

// Leave removes the node from its cluster. Its agent stops.
func (c *Client) Leave(ctx context.Context) error { return c.act(ctx, "POST", nil, "leave") }

// Remove removes a node that will not come back from the cluster.
func (c *Client) Remove(ctx context.Context, name string) error {
	return c.act(ctx, "DELETE", nil, "members", name)
}

// TransferLeader transfers the leadership to the voter of this name, or to any other voter if name is empty.
func (c *Client) TransferLeader(ctx context.Context, name string) error {
	return c.act(ctx, "POST", url.Values{"name": {name}}, "leader")
}

// Keyring makes each member do something with its secrets, see cluster.Node.Keyring.
func (c *Client) Keyring(ctx context.Context, do, key string) (members []keyring.Member, err error) {
	return members, c.do(ctx, request{method: "POST", path: apiPath("keyring"), into: &members, effect: acts,
		query: url.Values{"do": {do}, "fingerprint": {key}}})
}

// Tables describes all tables.
func (c *Client) Tables(ctx context.Context) (list []fsm.TableInfo, err error) {
	return list, c.do(ctx, request{path: apiPath("tables"), into: &list})
}

// Table describes a table.
func (c *Client) Table(ctx context.Context, name string) (t fsm.TableInfo, err error) {
	return t, c.do(ctx, request{path: apiPath("tables", name), into: &t})
}

// TableUses returns who asks for a table.
func (c *Client) TableUses(ctx context.Context, table string) (uses TableUses, err error) {
	return uses, c.do(ctx, request{path: apiPath("tables", table, "uses"), into: &uses})
}

// Export writes the source text of a table. After an error, the text is incomplete.
func (c *Client) Export(ctx context.Context, table string, w io.Writer) error {
	return c.do(ctx, request{path: apiPath("tables", table), media: "text/plain", stream: copyTo(w)})
}

// copyTo returns a function that copies a reply.
func copyTo(w io.Writer) func(io.Reader) error {
	return func(r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	}
}

// ChangeTable applies a command that changes a table as a whole.
func (c *Client) ChangeTable(ctx context.Context, command fsm.Body) error {
	return c.do(ctx, request{method: "POST", path: apiPath("commands"), body: fsm.EncodeCommand(&fsm.Command{Body: command}),
		into: new(any), effect: changes})
}

// changeEntry sends a request that changes one entry. If the table follows a source, it needs force.
func (c *Client) changeEntry(ctx context.Context, method, table string, key []byte, value any, force bool) error {
	return c.do(ctx, request{method: method, path: apiPath("tables", table, "entries", string(key)), body: value, into: new(any),
		query: url.Values{"exact": {""}, "force": {strconv.FormatBool(force)}}, effect: changes})
}

// Put writes an entry. If the table follows a source, it needs force.
func (c *Client) Put(ctx context.Context, table string, key, value []byte, force bool) error {
	return c.changeEntry(ctx, "PUT", table, key, fsm.NewEntry(key, value), force)
}

// Delete removes an entry. found says whether there was one. If the table follows a source, it needs force.
func (c *Client) Delete(ctx context.Context, table string, key []byte, force bool) (found bool, err error) {
	err = c.changeEntry(ctx, "DELETE", table, key, nil, force)
	if err != nil && Classify(err).Kind == NotFound {
		return false, nil
	}
	return err == nil, err
}

// RestoreVersion replaces the content of a table with its content as of an index. With dryRun, it only counts what would change.
// If the table follows a source, it needs force.
func (c *Client) RestoreVersion(ctx context.Context, table string, index uint64,
	dryRun, force bool) (r tables.ImportResult, err error) {
	return r, c.do(ctx, request{method: "POST", path: apiPath("tables", table, "restore"), into: &r, effect: changes,
		query: url.Values{"index": {strconv.FormatUint(index, 10)}, "dry_run": {strconv.FormatBool(dryRun)},
			"force": {strconv.FormatBool(force)}}})
}

// Get looks up a key and returns the facts that led to the result. Unless exact is set, it folds the key as Postfix does. With
// consistent, it fails if there is no leader.
func (c *Client) Get(ctx context.Context, table string, key []byte, exact, consistent bool) (e tables.Explanation, err error) {
	return e, c.do(ctx, request{path: apiPath("tables", table, "entries", string(key)), into: &e, query: url.Values{
		"explain": {""}, "exact": {strconv.FormatBool(exact)}, "consistent": {strconv.FormatBool(consistent)}}})
}

// Limits of one request of Lookup.
const (
	lookupKeys  = 2000
	lookupBytes = 256 << 10 // of keys; the last key may exceed it
)

// Lookup returns the values of keys, in the order of keys, from the tables of the node. It does not fold the keys.
func (c *Client) Lookup(ctx context.Context, table string, keys [][]byte) ([]Value, error) {
	values := make([]Value, 0, len(keys))
	for len(keys) > 0 {
		n := 0
		for size := 0; n < len(keys) && n < lookupKeys && size < lookupBytes; n++ {
			size += len(keys[n])
		}
		var part []Value
		q := request{method: "POST", path: apiPath("tables", table, "entries"), body: keys[:n], into: &part}
		if len(values) > 0 { // the first request has waited for the newest tables
			q.query = url.Values{"local": {""}}
		}
		err := c.do(ctx, q)
		if err == nil && len(part) != n {
			err = Errorf(Internal, "the agent returned %d values for %d keys", len(part), n)
		}
		if err != nil {
			return nil, err
		}
		values, keys = append(values, part...), keys[n:]
	}
	return values, nil
}

// History returns what the node still knows about past changes of a table and of one key.
func (c *Client) History(ctx context.Context, table string, key []byte) (h tables.History, err error) {
	q := request{path: apiPath("tables", table, "history"), query: url.Values{"exact": {""}}, into: &h}
	if key != nil {
		q.query.Set("key", string(key))
	}
	return h, c.do(ctx, q)
}

// Entries calls emit for each entry whose key begins with prefix, ordered by key. The slices are valid only during the
// call. After an error, entries may be missing.
func (c *Client) Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error {
	return c.do(ctx, request{path: apiPath("tables", table, "entries"), query: url.Values{"prefix": {string(prefix)}},
		media: entriesType, stream: func(r io.Reader) error {
			return fsm.ReadChanges(r, func(c fsm.Change) error { return emit(c.Key, c.New) })
		}})
}

// importQuery returns the query that call.importOptions reads.
func importQuery(o tables.ImportOptions) url.Values {
	return url.Values{"type": {o.Type}, "merge": {strconv.FormatBool(o.Merge)}, "dry_run": {strconv.FormatBool(o.DryRun)},
		"force": {strconv.FormatBool(o.Force)}, "may_be_empty": {strconv.FormatBool(o.MayBeEmpty)}, "digest": {o.Digest},
		"way": {strconv.Itoa(int(o.Way))}, "no_utf8": {strconv.FormatBool(o.NoUTF8)}, "utf8": {strconv.FormatBool(o.UTF8)}}
}

// Import replaces the content of a table with entries, whose keys must be in strictly ascending order. If opts has a
// Digest, the entries are sent only if the table does not have it yet.
func (c *Client) Import(ctx context.Context, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (r tables.ImportResult, err error) {
	if opts.NoUTF8 && !opts.DryRun { // an agent of version 1.0 would ignore the option, and then miss keys
		probe := tables.ImportOptions{Type: opts.Type, NoUTF8: true, DryRun: true, MayBeEmpty: true}
		if tried, err := c.Import(ctx, table, probe, func(func(k, v []byte) bool) {}); err != nil {
			return r, err
		} else if !tried.NoUTF8 {
			return r, Errorf(Config, "the agent is too old for a table without UTF-8").Advise("upgrade and restart it first")
		}
	}
	q := request{method: "PUT", path: apiPath("tables", table), query: importQuery(opts), into: &r}
	if !opts.DryRun {
		q.effect = changes
	}
	return r, c.sendEntries(ctx, entries, q)
}

// Diff calls emit for each change that an import of entries would make.
func (c *Client) Diff(ctx context.Context, table string, entries iter.Seq2[[]byte, []byte], emit func(fsm.Change) error) error {
	return c.sendEntries(ctx, entries, request{method: "POST", path: apiPath("tables", table, "diff"),
		stream: func(r io.Reader) error { return fsm.ReadChanges(r, emit) }})
}

// sendEntries sends a request with entries as its body.
func (c *Client) sendEntries(ctx context.Context, entries iter.Seq2[[]byte, []byte], q request) error {
	body, feed := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		// An error means that the request has ended, and do returns why.
		feed.CloseWithError(fsm.WriteChanges(feed, fsm.Additions(entries)))
	}()
	q.body, q.media = body, entriesType
	err := c.do(ctx, q)
	body.Close()
	<-done
	return err
}

// SaveSnapshot writes a snapshot of all tables to w. After an error, the data in w is incomplete.
func (c *Client) SaveSnapshot(ctx context.Context, w io.Writer) error {
	return c.do(ctx, request{path: apiPath("snapshot"), stream: copyTo(w)})
}

// RestoreSnapshot restores the tables of a snapshot: those in names, or all if names is empty. It returns the names of
// the restored tables. If a table in names follows a source, it needs force.
func (c *Client) RestoreSnapshot(ctx context.Context, r io.Reader, names []string, force bool) (restored []string, err error) {
	return restored, c.do(ctx, request{method: "PUT", path: apiPath("snapshot"), body: r, into: &restored, effect: changes,
		query: url.Values{"table": names, "force": {strconv.FormatBool(force)}}})
}

// CreateToken makes a token and returns its text.
func (c *Client) CreateToken(ctx context.Context, t Token) (text string, err error) {
	return text, c.do(ctx, request{method: "POST", path: apiPath("tokens"), body: t, into: &text, effect: changes})
}

// Tokens lists all tokens.
func (c *Client) Tokens(ctx context.Context) (list []Token, err error) {
	return list, c.do(ctx, request{path: apiPath("tokens"), into: &list})
}

// RevokeToken ends a token at once on all nodes.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	return c.do(ctx, request{method: "DELETE", path: apiPath("tokens", name), into: new(any), effect: changes})
}

// SyncSource makes a table equal to its source now. It calls progress with the number of rows read so far.
func (c *Client) SyncSource(ctx context.Context, table string, opts tables.ImportOptions,
	progress func(rows int64)) (r tables.ImportResult, err error) {
	q := request{method: "POST", path: apiPath("sources", table), query: importQuery(opts), endless: true}
	q.stream = func(reply io.Reader) error {
		in := json.NewDecoder(reply)
		for {
			var line syncLine
			if err := in.Decode(&line); err != nil {
				return Errorf(UnknownOutcome, "the agent closed the connection")
			}
			switch {
			case line.Error != nil:
				return line.Error
			case line.Result != nil:
				r = *line.Result
				return nil
			}
			progress(line.Rows)
		}
	}
	return r, c.do(ctx, q)
}

// SourceStates returns what the leader knows of all sources.
func (c *Client) SourceStates(ctx context.Context) (list []SourceState, err error) {
	return list, c.do(ctx, request{path: apiPath("sources"), into: &list})
}
