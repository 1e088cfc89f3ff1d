package server

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"postraft/cluster"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// shows ensures that a page has a text, or that it lacks it.
func (r *remote) shows(want bool, text, path string) (page string) {
	r.t.Helper()
	_, page, _ = r.do("GET", path, "")
	if strings.Contains(page, text) != want {
		r.t.Errorf("%s has %q: %t, want %t: %s", path, text, !want, want, page)
	}
	return page
}

// TestConsole_RulesConflict ensures that a colleague's change of the rules is overwritten by choice alone.
func TestConsole_RulesConflict(t *testing.T) {
	simulate(t, testConsoleRulesConflict)
}

func testConsoleRulesConflict(t *testing.T) {
	_, r := newDesk(t, "")
	const path, mine, conflict = "/tables/rules/import", "/a/ OK\n/mine/ OK\n", "since you opened them"
	r.wants(200, "", "PUT", "/v1/tables/rules?type=regexp", "/a/ OK\n")
	editor := r.shows(true, `autocomplete="off"`, path)
	preview := r.send(200, "add 1", path, hidden(editor, "text", mine)...)
	r.wants(200, "", "PUT", "/v1/tables/rules?type=regexp", "/a/ OK\n/kim/ OK\n")
	r.send(412, conflict, path, hidden(preview)...)
	page := r.send(200, conflict, path, hidden(editor, "text", mine)...)
	r.send(200, "/kim/", path, hidden(page, "preview", "")...)
	r.send(422, conflict, path, hidden(page)...)
	r.shows(true, "/kim/", path)
	r.send(303, "/mine/", path, hidden(page, "overwrite", "on")...)
}

// TestConsole_EditedAfterPreview ensures that input that differs from the preview is previewed, and neither lost nor saved.
func TestConsole_EditedAfterPreview(t *testing.T) {
	simulate(t, testConsoleEditedAfterPreview)
}

func testConsoleEditedAfterPreview(t *testing.T) {
	_, r := newDesk(t, "")
	const path, edited = "/tables/virtual/import", "edited the form since its preview"
	preview := r.send(200, "add 1", path, "text", "abe@example.com typo@example.org\n")
	r.send(412, "and remove 3", path, hidden(preview, "mode", "replace")...)
	preview = r.send(412, edited, path, hidden(preview, "text", "abe@example.com abe@example.org\n")...)
	r.wants(404, "", "GET", "/v1/tables/virtual/entries/abe@example.com", "")
	r.send(303, "Saved.", path, hidden(preview)...)
	r.wants(200, "abe@example.org", "GET", "/v1/tables/virtual/entries/abe@example.com", "")

	preview = r.shows(true, "These addresses end too", "/replace?old=abe@example.org")
	if forms := strings.Count(preview, `action="./replace"`); forms != 1 {
		t.Errorf("%d forms, so a browser would not submit the successor with the confirmation: %s", forms, preview)
	}
	preview = r.send(412, edited, "/replace", hidden(preview, "new", "eve@example.org", "others", "on")...)
	r.wants(200, "abe@example.org", "GET", "/v1/tables/virtual/entries/abe@example.com", "")
	r.send(303, "Saved.", "/replace", hidden(preview)...)
	r.wants(200, "eve@example.org", "GET", "/v1/tables/virtual/entries/abe@example.com", "")
}

// TestConsole_NotUTF8 ensures that no form has text that a browser would send back changed.
func TestConsole_NotUTF8(t *testing.T) {
	simulate(t, testConsoleNotUTF8)
}

func testConsoleNotUTF8(t *testing.T) {
	local, r := newDesk(t, "")
	r.wants(200, "", "PUT", "/v1/tables/rules?type=regexp", "/caf\xe9/ OK\n")
	r.shows(true, "not UTF-8", "/tables/rules/import")
	r.shows(false, `action="../../tables/rules/import"`, "/tables/rules/import")
	const part = "--x\r\nContent-Disposition: form-data; name="
	const upload = part + "text\r\n\r\nmy words\r\n" + part + "file; filename=f\r\n\r\nk caf\xe9\r\n--x--\r\n"
	for who, secret := range map[string]string{"desk": r.token, "reader": token(t, local, api.Token{Name: "reader"}), "nobody": ""} {
		r.token = secret
		status, page, _ := r.do("POST", "/tables/t/import", upload, "Content-Type", "multipart/form-data; boundary=x")
		if status != 422 || !strings.Contains(page, "not UTF-8") || strings.Contains(page, "k caf") ||
			who == "desk" && !strings.Contains(page, "my words") {
			t.Errorf("%s: %d, valid UTF-8: %t: %s", who, status, utf8.ValidString(page), page)
		}
	}
}

// TestConsole_GuessedSenders ensures that the form for blocking warns unless main.cf checks senders with the table.
func TestConsole_GuessedSenders(t *testing.T) {
	simulate(t, testConsoleGuessedSenders)
}

func testConsoleGuessedSenders(t *testing.T) {
	_, r := newDesk(t, "smtpd_sender_restrictions = check_sender_access proxy:raft:known")
	for _, name := range []string{"known", "guessed"} {
		r.wants(200, "", "PUT", "/v1/tables/"+name, "example.net REJECT")
		r.shows(name == "guessed", "may not be a list of senders", "/tables/"+name+"/block")
	}
}

// TestConsole_OnlyAliases ensures that a departing user stays in tables with another use. The command changes those that get mail.
func TestConsole_OnlyAliases(t *testing.T) {
	simulate(t, testConsoleOnlyAliases)
}

func testConsoleOnlyAliases(t *testing.T) {
	local, r := newDesk(t, "smtpd_sender_login_maps = proxy:raft:logins proxy:raft:virtual\nsender_bcc_maps = proxy:raft:bcc\n"+
		"canonical_maps = proxy:raft:canonical")
	for _, name := range []string{"logins", "bcc", "canonical", "unnamed"} {
		r.wants(200, "", "PUT", "/v1/tables/"+name, "k@example.com ann@example.org")
	}
	const path = "/replace?old=ann@example.org&new=eve@example.org"
	r.shows(true, "entries of logins: Postfix does not use", path)
	r.send(303, "Saved.", "/replace", hidden(r.shows(true, "change 2 entries", path))...)
	status, reply, _ := local.raw(t).do("POST", "/v1/replace", `{"old":"ann@example.org","new":"eve@example.org"}`)
	var rest tables.Replaced
	if err := json.Unmarshal([]byte(reply), &rest); err != nil || status != 200 || len(rest.Changes) != 2 {
		t.Errorf("the command gets %d %s, %v; want changes of bcc and canonical", status, reply, err)
	}
}

// TestConsole_OfferAlias ensures that an alias is offered only where it would end the rejection.
func TestConsole_OfferAlias(t *testing.T) {
	simulate(t, testConsoleOfferAlias)
}

func testConsoleOfferAlias(t *testing.T) {
	_, r := newDesk(t, "smtpd_recipient_restrictions = check_recipient_access inline:{{ann@example.com = REJECT User unknown}}\n"+
		" reject_unauth_destination\nsmtpd_relay_restrictions =")
	for address, want := range map[string]bool{"no@example.com": true, "no.such@localhost": true, "ann@example.com": false,
		"a@example.net": false} {
		if page := r.shows(want, "Create an alias", "/?address="+address); !strings.Contains(page, "Rejected: ") {
			t.Errorf("%s is not rejected: %s", address, page)
		}
	}
}

// TestConsole_TokenField ensures that no page repeats the token of a form, whose sender has logged in elsewhere meanwhile.
func TestConsole_TokenField(t *testing.T) {
	simulate(t, testConsoleTokenField)
}

func testConsoleTokenField(t *testing.T) {
	_, r := newDesk(t, "")
	if page := r.send(409, "my words", "/tables/t/block", "reason", "my words", "token", r.token); strings.Contains(page, r.token) {
		t.Error("the page has the token")
	}
}

// TestConsole_UnknownOutcome ensures that a change that is confirmed too late is not called lost, and can be sent again.
func TestConsole_UnknownOutcome(t *testing.T) {
	t.Parallel()
	withEnoughTime(t, func(timeout time.Duration) error {
		var staged, sent atomic.Bool
		diskCh := make(chan struct{})
		node := opstest.NewNode(t, func(cfg *cluster.Config) {
			cfg.LevelOf = func(command []byte) int {
				// The command that applies the entry follows the one that carries it.
				carriesEntry := bytes.Contains(command, []byte("my-words"))
				staged.CompareAndSwap(false, carriesEntry)
				sent.CompareAndSwap(false, staged.Load() && !carriesEntry)
				return fsm.CommandLevel(command)
			}
			cfg.LogFault = func() error {
				if sent.Load() {
					<-diskCh
				}
				return nil
			}
		})
		local, r := serveRemote(t, node, nil)
		r.token = token(t, local, api.Token{Name: "desk", Write: true})
		status, page, _ := r.do("POST", "/tables/t/entry", "key=k&value=my-words",
			form("", api.TimeoutHeader, timeout.String())...)
		close(diskCh)
		if status != 504 || !strings.Contains(page, "may or may not have been saved") || !strings.Contains(page, "my-words") {
			return fmt.Errorf("%d %s", status, page)
		}
		// The node refuses writes until it has noticed that its disk works again.
		testkit.Eventually(t, "the node accepts writes", func() error { return node.Barrier(t.Context()) })
		r.send(303, "my-words", "/tables/t/entry", "key", "k", "value", "my-words")
		return nil
	})
}
