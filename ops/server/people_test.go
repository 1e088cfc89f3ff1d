package server

import (
	"encoding/json"
	"strings"
	"testing"

	"postraft/ops/api"
)

// TestConsole_ArrivalAndNameChange ensures that each is one change without a warning, and that the old address keeps working.
func TestConsole_ArrivalAndNameChange(t *testing.T) {
	simulate(t, testConsoleArrivalAndNameChange)
}

func testConsoleArrivalAndNameChange(t *testing.T) {
	_, r := newSiteDesk(t)
	r.shows(true, "Add this person", "/person?address=kim@example.com")
	r.shows(false, "Add this person", "/person?address="+anna)
	r.send(409, "already in use", "/arrival", "address", anna)
	preview := r.send(200, "Gains:</strong> kim@", "/arrival", "address", "kim@example.com", "aliases", "k@example.com", "lists", "info@example.com")
	r.send(303, "You added a new person, kim@example.com.", "/arrival", hidden(preview)...)

	preview = r.send(200, "Preview</h2>", "/name-change", "address", "kim@example.com", "new_address", "kay@example.com")
	r.send(303, "Saved.", "/name-change", hidden(preview)...)
	r.shows(true, "Accepted for kay@example.com", "/?address=kim@example.com")
	r.hasValue("aliases", "info@example.com", "bob@example.com, kay@example.com")
}

// TestConsole_AsksAboutSurprises ensures that a likely mistake is saved only after its own confirmation.
func TestConsole_AsksAboutSurprises(t *testing.T) {
	simulate(t, testConsoleAsksAboutSurprises)
}

func testConsoleAsksAboutSurprises(t *testing.T) {
	_, r := newSiteDesk(t)
	for checkbox, form := range map[string][]string{
		"takeover":        {"/tables/aliases/entry", "key", anna, "value", "bob@example.com"},
		"unknown_address": {"/tables/aliases/forward", "address", "ana@example.com", "to", "bob@example.com", "until", "2099-01-08"},
		"own_domain":      {"/tables/access/block", "sender", "example.com"},
	} {
		page := r.send(422, `name="`+checkbox+`"`, form[0], form[1:]...)
		r.send(303, "Saved.", form[0], append(hidden(page, checkbox, "on", "problems", "on"), form[1:]...)...)
	}
}

// TestConsole_DepartureEndsToken ensures that everybody sees the person's token, that only an administrator ends it, and that an undo
// mentions the cache of smtpd(8).
func TestConsole_DepartureEndsToken(t *testing.T) {
	simulate(t, testConsoleDepartureEndsToken)
}

func testConsoleDepartureEndsToken(t *testing.T) {
	local, r := newSiteDesk(t)
	own := r.as(local, api.Token{Name: anna, Write: true})
	fields := []string{"address", anna, "outcome", "moved", "successor", "anna@new.example"}
	own.send(200, "Tell your mail administrator", "/departure", fields...)
	own.send(403, "that you may revoke", "/departure", append(fields, "revoke", anna)...)
	r.send(403, "that you may revoke", "/departure", append(fields, "revoke", "desk")...)

	preview := r.send(200, "Revoke the token "+anna, "/departure", append(fields, "revoke", anna)...)
	own.wants(200, "", "GET", "/v1/tables", "")
	undo := undoLink(t, r.send(303, "Saved.", "/departure", hidden(preview, "outcome", "moved", "revoke", anna)...))
	own.wants(401, "", "GET", "/v1/tables", "")
	r.send(303, "may keep doing so", undo, hidden(r.send(200, "To be undone", undo))...)
}

// TestAPI_DepartureAsPreviewed ensures that the digest of a dry run stands for exactly its changes.
func TestAPI_DepartureAsPreviewed(t *testing.T) {
	simulate(t, testAPIDepartureAsPreviewed)
}

func testAPIDepartureAsPreviewed(t *testing.T) {
	_, r := newSiteDesk(t)
	const path = "/v1/people/departure"
	const body = `{"address":"` + anna + `","outcome":"forward","successor":"bob@example.com","until":"30d"}`
	digest := func() string {
		var reply api.PersonReply
		_, text, _ := r.do("POST", path+"?dry_run", body)
		if err := json.Unmarshal([]byte(text), &reply); err != nil || reply.Digest == "" {
			t.Fatalf("%s: %v", text, err)
		}
		return reply.Digest
	}
	outdated := digest()
	r.put("aliases", "jobs@example.com", anna)
	r.wants(412, "", "POST", path+"?digest="+outdated, body)
	r.wants(200, `"ending":["jobs@example.com"]`, "POST", path+"?digest="+digest(), body)
	r.hasValue("aliases", anna, "bob@example.com")
}

// TestAPI_LoginNameOfDelegate ensures that the administrator of a domain cannot take the login of somebody in another.
func TestAPI_LoginNameOfDelegate(t *testing.T) {
	simulate(t, testAPILoginNameOfDelegate)
}

func testAPILoginNameOfDelegate(t *testing.T) {
	local, r := newSiteDesk(t)
	delegate := r.as(local, api.Token{Name: "shop", Admin: true, Domains: []string{"shop.example"}})
	for name, status := range map[string]int{anna: 403, "a@shop.example@example.com": 403, "Kim@Shop.example": 200, "script": 200} {
		delegate.wants(status, "", "POST", "/v1/tokens", `{"name":"`+name+`","domains":["shop.example"]}`)
	}
}

// TestAPI_ReplaceWarnsOfOtherTables ensures a warning for each changed table that is not one of aliases.
func TestAPI_ReplaceWarnsOfOtherTables(t *testing.T) {
	simulate(t, testAPIReplaceWarnsOfOtherTables)
}

func testAPIReplaceWarnsOfOtherTables(t *testing.T) {
	_, r := newSiteDeskWith(t, "smtpd_sender_login_maps = proxy:raft:logins\nrelocated_maps = proxy:raft:moved\n"+
		"recipient_bcc_maps = proxy:raft:logins", "logins", "moved")
	r.put("logins", "ceo@example.com", "bob@example.com")
	r.put("moved", "old@example.com", "bob@example.com")
	for _, path := range []string{"/v1/replace?dry_run", "/v1/replace"} {
		_, _, header := r.do("POST", path, `{"old":"bob@example.com","new":"`+anna+`"}`)
		warning := header.Get(api.WarningHeader)
		if !strings.Contains(warning, "send as") || !strings.Contains(warning, "table moved") || strings.Contains(warning, "table aliases") {
			t.Errorf("%s warns %q", path, warning)
		}
	}
}

// TestAPI_MisspeltParameters ensures that a misspelling stops a change, and that another unknown parameter gets a warning.
func TestAPI_MisspeltParameters(t *testing.T) {
	simulate(t, testAPIMisspeltParameters)
}

func testAPIMisspeltParameters(t *testing.T) {
	_, r := newSiteDesk(t)
	path := entryPath("t", "a") + "?"
	for query := range strings.FieldsSeq("dry-run dryRun=true DRY_RUN dyr_run dry dry_run=%zz force;dry_run ?dry_run mrege forced temporay") {
		r.wants(400, "misspelt", "DELETE", path+query, "")
	}
	for _, request := range [][2]string{{"GET", "dry-run"}, {"DELETE", "ticket=7"}} {
		status, _, header := r.do(request[0], path+request[1], "")
		if warning := header.Get(api.WarningHeader); status != 200 || !strings.Contains(warning, "was ignored") {
			t.Errorf("%v: status %d with the warning %q", request, status, warning)
		}
	}
}

// TestValidation_ConsoleAndAPI ensures that the API warns of the flaw about which the console asks, and still makes the change.
func TestValidation_ConsoleAndAPI(t *testing.T) {
	simulate(t, testValidationConsoleAndAPI)
}

func testValidationConsoleAndAPI(t *testing.T) {
	_, r := newSiteDesk(t)
	const complaint = "is not an email address"
	r.send(422, complaint, "/tables/aliases/entry", "key", "a@example.com", "value", "kim@elsewhere")
	warningOf := func(method, path, body string) string {
		return r.wants(200, "", method, path, body).Get(api.WarningHeader)
	}
	for door, warning := range map[string]string{
		"entry":   warningOf("PUT", entryPath("aliases", "a@example.com"), `{"value":"kim@elsewhere"}`),
		"batch":   warningOf("POST", "/v1/batch", `{"changes":[{"table":"aliases","key":"b@example.com","value":"kim@elsewhere"}]}`),
		"import":  warningOf("PUT", "/v1/tables/aliases?merge", "c@example.com kim@elsewhere\n"),
		"replace": warningOf("POST", "/v1/replace?dry_run", `{"old":"bob@example.com","new":"kim@elsewhere"}`),
	} {
		if !strings.Contains(warning, complaint) {
			t.Errorf("%s: the warning is %q", door, warning)
		}
	}
	if warning := warningOf("PUT", entryPath("aliases", "a@example.com"), `{"value":"kim@elsewhere, root"}`); warning != "" {
		t.Errorf("an old flaw or a bare name gets the warning %q", warning)
	}
}

// TestConsole_HolidaySparesNamesake ensures that the forward for bob@ does not apply to his colleague bob-lee@.
func TestConsole_HolidaySparesNamesake(t *testing.T) {
	simulate(t, testConsoleHolidaySparesNamesake)
}

func testConsoleHolidaySparesNamesake(t *testing.T) {
	_, r := newSiteDeskWith(t, "recipient_delimiter = -")
	r.put("recipients", "bob-lee@example.com", "OK")
	r.put("aliases", "info@example.com", anna)
	r.send(303, "Saved.", "/tables/aliases/forward", "address", "bob@example.com", "to", anna, "until", "2099-01-08")
	r.shows(true, "Accepted for "+anna, "/?address=bob@example.com")
	r.shows(true, "Accepted for bob-lee@example.com", "/?address=bob-lee@example.com")
}
