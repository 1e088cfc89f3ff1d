package upgrade

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/testkit"
	"postraft/ops/keyring"
)

func replyText(resp *http.Response) string {
	text, _ := io.ReadAll(resp.Body) // the caller notices what is missing
	return string(text)
}

// varying are the fields whose values differ from run to run, and the sentences for people.
var varying = strings.Fields("id address gossip time term version was at begin index applied_index commit_index " +
	"last_log_index tables_index error next")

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

// TestFormat0_API ensures that recorded requests get the replies that an agent of commit 77ef1c0 gave.
func TestFormat0_API(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	var keys []keyring.Member
	n.Document(&keys, "keyring", "list")
	index := ""
	for pair := range slices.Chunk(listedIn(t, format0+"requests"), 2) {
		fill := strings.NewReplacer("INDEX", index, "KEY", keys[0].Uses, "SNAPSHOT", string(clitest.ReadFile(t, format0+"snapshot")))
		request := append(strings.SplitN(fill.Replace(pair[0]), " ", 3), "")
		if body, err := strconv.Unquote(request[2]); err == nil {
			request[2] = body
		}
		resp := n.Request(request[0], request[1], request[2], "10s")
		head := fmt.Sprintf("\t%d %s ", resp.StatusCode, resp.Header.Get("Content-Type"))
		reply, ok := strings.CutPrefix(fill.Replace(pair[1]), head)
		if !ok || resp.Header.Get("Postraft-Api") != "1" {
			t.Fatalf("%s:\n%s%s want\n%s", pair[0], head, replyText(resp), pair[1])
		}
		if want, err := strconv.Unquote(reply); err == nil {
			if got := replyText(resp); got != want {
				t.Errorf("%s: %q, want %q", pair[0], got, want)
			}
			continue
		}
		for in, recorded := json.NewDecoder(resp.Body), json.NewDecoder(strings.NewReader(reply)); recorded.More(); {
			var got, want any
			if recorded.Decode(&want) != nil || in.Decode(&got) != nil || !includesJSON(got, want, varying) {
				t.Fatalf("%s:\n%v, want\n%v", pair[0], got, want)
			}
			if strings.Contains(request[1], "/put") && resp.StatusCode == http.StatusOK {
				index = fmt.Sprint(got.(map[string]any)["index"])
			}
		}
	}
	clitest.Has(t, replyText(n.Request("GET", "/v1/reach?index=999&all=true", "", "100ms")), `"alive":"alive"`, `"reached":false`)
	clitest.Has(t, replyText(n.Request("POST", "/v1/leave", "", "")), `"error":"refused: `, `"detail":"refused: `)
	join := fmt.Sprintf(`{"addresses":[%q]}`, n.Object("status")["gossip"])
	if got := replyText(n.Request("POST", "/v1/join", join, "")); got != "{}\n" {
		t.Errorf("join: %s", got)
	}
	n.OK("table", "set", "virtual", "--max-removal", "50%")
	clitest.Has(t, replyText(n.Request("POST", "/v1/table/import?name=virtual", ".\x010", "")), "bad_data", "2 of 2 entries")
}

// TestFormat0_SaveSnapshot ensures that the old command, and nobody else, gets a snapshot in the format that it verifies.
func TestFormat0_SaveSnapshot(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	n.Restore(format0 + "snapshot")
	n.OK("table", "set", "virtual", "--max-removal", "10%")
	former, tables := replyText(n.Request("GET", "/v1/snapshot", "", "10s")), n.Everything()
	const kindAt = len("postraft snapshot\n") + 5
	script, saved := replyText(n.Request("GET", "/v1/snapshot", "", "")), n.OK("snapshot", "save", "-")
	if kinds := []byte{former[kindAt], script[kindAt], saved[kindAt]}; string(kinds) != "H{{" {
		t.Errorf("the first frames begin with %q", kinds)
	}
	for _, table := range bytes.Split(clitest.ReadFile(t, format0+"snapshot"), []byte(`,"entries"`))[1:] {
		checked, _, _ := strings.Cut(string(table), "}") // the numbers and the digest, which the old command compares
		clitest.Has(t, former, checked)
	}
	n.OK("table", "drop", "virtual")
	n.Failed(n.RunIn(former, "snapshot", "restore", "-"), cli.ExitOK, nil)
	if got := n.Everything(); got != tables {
		t.Errorf("tables:\n%s\nwant\n%s", got, tables)
	}
	clitest.Has(t, n.OK("--json", "table", "info", "virtual"), `"max_removal_percent": 10`)
}

// TestFormat0_NoLeader ensures that the old command still reads without a leader, but saves no snapshot that may lack changes.
func TestFormat0_NoLeader(t *testing.T) {
	t.Parallel()
	leader := clitest.StartAgent(t)
	n := clitest.JoinAgent(t, leader, "--name", "n2")
	n.OK("table", "create", "t")
	leader.End(syscall.SIGKILL)
	testkit.Eventually(t, "the tables", func() error {
		if resp := n.Request("GET", "/v1/tables", "", "100ms"); resp.StatusCode != http.StatusOK {
			return errors.New(replyText(resp))
		}
		return nil
	})
	if resp := n.Request("GET", "/v1/snapshot", "", "100ms"); resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("snapshot: %s", resp.Status)
	}
}
