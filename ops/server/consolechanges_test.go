package server

import (
	"regexp"
	"strings"
	"testing"

	"postraft/ops/api"
)

// unfoldedText returns what a page shows before anything is unfolded, without its markup.
func unfoldedText(page string) string {
	return regexp.MustCompile(`(?s)<details>.*?</details>|<[^>]*>`).ReplaceAllString(page, "")
}

// TestConsole_ChangedKeys ensures that the row of a change names its first keys, and only those that the reader may see.
func TestConsole_ChangedKeys(t *testing.T) {
	simulate(t, testConsoleChangedKeys)
}

func testConsoleChangedKeys(t *testing.T) {
	local, r := newSiteDesk(t)
	changes := `{"table":"aliases","key":"info@example.com","value":"` + anna + `"}, {"table":"recipients","key":"bob@example.com","delete":true}`
	for _, key := range []string{"a@example.com", "b@example.com", "c@example.com", "d@example.com", "e@other.example", "f@other.example"} {
		changes += `, {"table":"aliases","key":"` + key + `","value":"x@far.example"}`
	}
	r.wants(200, "", "POST", "/v1/batch", `{"changes":[`+changes+`]}`)

	shown := unfoldedText(r.shows(true, "8 entries", "/changes"))
	for _, want := range []string{"Added: a@example.com, b@example.com, c@example.com and 3 more", "Changed: info@", "Deleted: bob@"} {
		if !strings.Contains(shown, want) {
			t.Errorf("there is no %q in %s", want, shown)
		}
	}
	tenant := r.as(local, api.Token{Name: "other", Domains: []string{"other.example"}})
	shown = unfoldedText(tenant.shows(true, "2 entries", "/changes"))
	if !strings.Contains(shown, "Added: e@other.example, f@other.example") || strings.Contains(shown, "@example.com") {
		t.Errorf("a tenant sees %s", shown)
	}
}

// TestConsole_RenameLosesNothing ensures that a change of name does not present the forwarded mail as a loss.
func TestConsole_RenameLosesNothing(t *testing.T) {
	simulate(t, testConsoleRenameLosesNothing)
}

func testConsoleRenameLosesNothing(t *testing.T) {
	_, r := newSiteDesk(t)
	addAnna(r)
	for _, address := range []string{anna, "bob@example.com"} {
		preview := r.send(200, "would get", "/name-change", "address", address, "new_address", "new.name@example.com")
		if strings.Contains(preview, "no longer") || strings.Contains(preview, "Loses") {
			t.Errorf("the preview for %s is %s", address, unfoldedText(preview))
		}
	}
}

// TestConsole_HandOverInWarning ensures that an address can be handed over from within the warning that it would end.
func TestConsole_HandOverInWarning(t *testing.T) {
	simulate(t, testConsoleHandOverInWarning)
}

func testConsoleHandOverInWarning(t *testing.T) {
	_, r := newSiteDesk(t)
	r.put("aliases", "jobs@example.com", anna)
	r.put("aliases", "postmaster@example.com", anna)
	preview := r.send(200, "", "/departure", "address", anna, "outcome", "reject")
	offer := regexp.MustCompile(`(?s)These addresses end too.*name="hand_over" value="jobs@example.com".*name="heir".*Or change what you have entered`)
	if !offer.MatchString(preview) {
		t.Fatalf("the warning has no offer: %s", preview)
	}
	_, box, _ := strings.Cut(preview, "These addresses end too")
	box, _, _ = strings.Cut(box, `name="others"`)
	if strings.Contains(box, "<li>") || !strings.Contains(box, `name="hand_over"`) {
		t.Errorf("want one list of checkboxes, followed by the confirmation: %s", box)
	}

	choices := []string{"outcome", "reject", "hand_over", "jobs@example.com"}
	preview = r.send(200, "", "/departure", append(choices, "address", anna, "heir", "bob@example.com", "preview", "")...)
	r.send(303, "Saved.", "/departure", hidden(preview, choices...)...)
	r.hasValue("aliases", "jobs@example.com", "bob@example.com")
}

// TestConsole_HandOverChoices ensures that a departure has one checkbox for each address about which there is a choice, and no others.
func TestConsole_HandOverChoices(t *testing.T) {
	simulate(t, testConsoleHandOverChoices)
}

func testConsoleHandOverChoices(t *testing.T) {
	_, r := newSiteDesk(t)
	r.put("aliases", "jobs@example.com", anna)
	r.put("aliases", "careers@example.com", "jobs@example.com")
	r.put("aliases", "postmaster@example.com", anna)
	r.put("aliases", "hostmaster@example.com", "postmaster@example.com")
	box := regexp.MustCompile(`name="hand_over" value="(\w+)@example.com"( checked)?`)

	for _, test := range []struct{ fields, boxes, says string }{
		{fields: "outcome reject", boxes: "careers, jobs", says: "If you name a successor, they also get the mail for"},
		{fields: "outcome reject successor bob@example.com", boxes: "careers, jobs", says: "so it passes to"},
		{fields: "outcome reject heir bob@example.com hand_over careers@example.com", boxes: "careers checked, jobs", says: "end too"},
		{fields: "outcome reject heir bob@example.com hand_over jobs@example.com", boxes: "jobs checked", says: "so it passes to"},
		{fields: "outcome moved successor anna@far.example", boxes: "careers, hostmaster, jobs, postmaster", says: "Nobody is left"},
	} {
		page := r.send(200, test.says, "/departure", append(strings.Fields(test.fields), "address", anna, "preview", "")...)
		var boxes []string
		for _, match := range box.FindAllStringSubmatch(page, -1) {
			boxes = append(boxes, match[1]+match[2])
		}
		if got := strings.Join(boxes, ", "); got != test.boxes {
			t.Errorf("%s: the checkboxes are %q, want %q", test.fields, got, test.boxes)
		}
	}
}

// TestConsole_TraceOfDeleted ensures that a trace links to the deletion of its address, as long as that matters and the reader may see it.
func TestConsole_TraceOfDeleted(t *testing.T) {
	simulate(t, testConsoleTraceOfDeleted)
}

func testConsoleTraceOfDeleted(t *testing.T) {
	local, r := newSiteDesk(t)
	const trace, link = "/?address=Info@example.com", "Show the deletion"
	r.shows(false, link, trace)
	index := r.wants(200, "", "DELETE", entryPath("aliases", "info@example.com"), "").Get(api.IndexHeader)
	r.shows(true, "/change?index="+index+`">`+link, trace)
	r.as(local, api.Token{Name: "other", Tables: []string{"recipients"}}).shows(false, link, trace)
	r.put("recipients", "info@example.com", "OK")
	r.shows(false, link, trace)
}
