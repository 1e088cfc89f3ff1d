package upgrade

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
)

// An exchange is a request of the last release's command, with the reply of the agent of that release.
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
var varyingInExchanges = strings.Fields(`
	id address gossip time term version was at begin index applied_index commit_index last_log_index tables_index error next
	earliest from until created age_ms uses accepts in_file file detail refused summary postfix max_table_bytes tables_memory_bytes`)

// TestUpgrade_OldCommand ensures that the command of the last release works with this agent.
func TestUpgrade_OldCommand(t *testing.T) {
	t.Parallel()
	replay(t, clitest.StartAgent(t), filepath.Join(interfacesDir, "requests.jsonl"), varyingInExchanges)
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
			if len(got) != 1 || got[0] != want && name != api.IndexHeader {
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

// includesJSON reports whether got has all that want has. It may have more fields, and those in varying need only have the same type.
func includesJSON(got, want any, varying []string) bool {
	switch want := want.(type) {
	case map[string]any:
		got, ok := got.(map[string]any)
		if want["type"] == "cidr" && want["metadata_digest"] != nil {
			// The rank of a single network is a raft index, and the digests cover it.
			varying = append([]string{"digest", "metadata_digest"}, varying...)
		}
		for name, field := range want {
			sameType := reflect.TypeOf(got[name]) == reflect.TypeOf(field)
			ok = ok && (includesJSON(got[name], field, varying) || sameType && slices.Contains(varying, name))
		}
		return ok
	case []any:
		got, ok := got.([]any)
		return ok && slices.EqualFunc(got, want, func(got, want any) bool { return includesJSON(got, want, varying) })
	}
	return got == want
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
