package upgrade

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/api"
)

// An exchange is a request of an earlier release's command, with the reply of the agent of that release.
type exchange struct {
	Command string  `json:"command"` // the command line that has sent the request
	Method  string  `json:"method"`
	Target  string  `json:"target"`
	Request message `json:"request"`
	Status  int     `json:"status"`
	Reply   message `json:"reply"`
}

// A message has a body that is either text or bytes.
type message struct {
	Header map[string]string `json:"header"`
	Text   string            `json:"text,omitempty"`
	Bytes  []byte            `json:"bytes,omitempty"`
}

func (m message) body() []byte {
	return append([]byte(m.Text), m.Bytes...)
}

// varyingInExchanges are the fields whose values differ from run to run or from host to host, and the sentences for people.
var varyingInExchanges = slices.Concat(varying,
	strings.Fields("earliest from until created age_ms uses accepts in_file file detail refused summary"),
	strings.Fields("postfix max_table_bytes tables_memory_bytes"))

// TestUpgrade_OldCommand ensures that the commands of earlier releases work with this agent.
func TestUpgrade_OldCommand(t *testing.T) {
	t.Parallel()
	recordings, _ := filepath.Glob("testdata/*/requests.jsonl")
	if len(recordings) == 0 {
		t.Fatal("there is no recording of an earlier release")
	}
	sortNewestFirst(recordings)
	for i, recording := range recordings {
		t.Run(filepath.Base(filepath.Dir(recording)), func(t *testing.T) {
			// The sample of "make test" begins with the last two releases, because the first of them may be this version.
			if i > 1 && i%4 != 0 {
				testkit.Long(t)
			}
			t.Parallel()
			replay(t, clitest.StartAgent(t), recording, varyingInExchanges)
		})
	}
}

// replay sends the requests of a recording in order, and compares the replies with the recorded ones. The JSON fields in varying
// need only have the same type.
func replay(t *testing.T, node *clitest.Node, recording string, varying []string) {
	indexes := map[string]string{} // the raft indexes of this run, by those of the recorded one
	for line := range bytes.Lines(clitest.ReadFile(t, recording)) {
		line = bytes.ReplaceAll(line, []byte(nodeDirMark), []byte(node.Dir))
		var e exchange
		if err := json.Unmarshal(line, &e); err != nil {
			t.Fatal(err)
		}
		e = withCorrectedStatus(e)
		request, err := http.NewRequest(e.Method, "http://agent"+translateIndex(e.Target, indexes), bytes.NewReader(e.Request.body()))
		if err != nil {
			t.Fatal(err)
		}
		for name, value := range e.Request.Header {
			request.Header.Set(name, value)
		}

		reply := node.Send(request)
		body, err := io.ReadAll(reply.Body)
		if err != nil || reply.StatusCode != e.Status || !sameBody(e, body, varying) {
			t.Fatalf("%s: %s %s: %v\n got %d %q\nwant %d %q", e.Command, e.Method, e.Target, err, reply.StatusCode, body, e.Status, e.Reply.body())
		}
		for name, want := range e.Reply.Header {
			got := reply.Header.Values(name)
			if len(got) != 1 || !sameHeader(name, got[0], want) {
				t.Errorf("%s: %s %s: header %s is %q, want %q", e.Command, e.Method, e.Target, name, got, want)
			}
		}

		// The first reply with an index is that of the change. A later read repeats it only if the agent has written nothing meanwhile.
		recorded := indexOfReply(e.Reply.Header[api.IndexHeader], e.Reply.body())
		if indexes[recorded] == "" {
			indexes[recorded] = indexOfReply(reply.Header.Get(api.IndexHeader), body)
		}
	}
}

// withCorrectedStatus gives an error of the kind "config" the status 409. Releases up to 1.7 sent 500 for such a mistake of the
// client. Their commands go by the kind, so they are not affected.
func withCorrectedStatus(e exchange) exchange {
	const recorded = `"title":"Internal Server Error","status":500,"kind":"config"`
	const corrected = `"title":"Conflict","status":409,"kind":"config"`
	if strings.Contains(e.Reply.Text, recorded) {
		e.Status = http.StatusConflict
		e.Reply.Text = strings.Replace(e.Reply.Text, recorded, corrected, 1)
	}
	return e
}

// indexOfReply returns the raft index that a reply names. The body takes precedence, because the header may also cover later log entries.
func indexOfReply(header string, body []byte) string {
	var change struct {
		Index uint64 `json:"index"`
	}
	if err := json.Unmarshal(body, &change); err != nil || change.Index == 0 {
		return header
	}
	return strconv.FormatUint(change.Index, 10)
}

// sameHeader reports whether a header of a reply would serve an old client as well as the recorded one did.
func sameHeader(name, got, want string) bool {
	switch name {
	case api.IndexHeader:
		return true
	case "Etag":
		// The description of a table used to share its ETag with the source text. It now extends that ETag.
		return got == want || strings.HasPrefix(got, strings.TrimSuffix(want, `"`)+"-")
	default:
		return got == want
	}
}

// translateIndex replaces a recorded raft index in the query of a request.
func translateIndex(target string, indexes map[string]string) string {
	path, rawQuery, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(rawQuery)
	recorded := query.Get("index")
	if recorded == "" || indexes[recorded] == "" {
		return target
	}
	query.Set("index", indexes[recorded])
	return path + "?" + query.Encode()
}

// sameBody reports whether the body of a reply would serve the old command as well as the recorded one did.
func sameBody(e exchange, body []byte, varying []string) bool {
	switch {
	case e.Method == http.MethodPost && strings.HasPrefix(e.Target, "/v1/tokens") && e.Status == http.StatusOK:
		// The reply is the new token, which is random after the name.
		name, _, _ := strings.Cut(e.Reply.Text, ".")
		return len(body) == len(e.Reply.Text) && strings.HasPrefix(string(body), name+".")
	case e.Reply.Text == "null\n":
		// The command ignores this reply, which may now say whether anything has changed.
		return json.Valid(body)
	case strings.HasSuffix(e.Reply.Header["Content-Type"], "json") || json.Valid(e.Reply.body()):
		var got, want any
		return json.Unmarshal(body, &got) == nil && json.Unmarshal(e.Reply.body(), &want) == nil &&
			includesJSON(got, withoutTokenContent(want), varying)
	case strings.HasPrefix(e.Target, "/v1/snapshot"):
		return slices.Equal(snapshotDigests(body), snapshotDigests(e.Reply.body()))
	default:
		return bytes.Equal(body, e.Reply.body())
	}
}

// withoutTokenContent removes what depends on the content of the token table from a list of tables, because tokens are random.
func withoutTokenContent(document any) any {
	list, _ := document.([]any)
	for _, element := range list {
		table, _ := element.(map[string]any)
		if table["name"] == dict.TokenTable {
			delete(table, "digest")
			delete(table, "bytes")
		}
	}
	return document
}

// snapshotDigests returns the names and digests of the tables in a snapshot file, or nil if it is invalid.
func snapshotDigests(file []byte) []string {
	snapshot, err := fsm.ReadSnapshot(bytes.NewReader(file))
	if err != nil {
		return nil
	}
	var digests []string
	for _, table := range snapshot.State.Tables() {
		// A single network is ranked by the index of its write, which differs between runs. The listing has only their order.
		content, _ := snapshot.State.Table(table.Name)
		digests = append(digests, table.Name+" "+content.Listing().Digest().String())
	}
	return digests
}
