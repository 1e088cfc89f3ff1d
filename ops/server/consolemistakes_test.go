package server

// These tests give the tasks of a help desk an address, a time zone or a form that does not suit them.

import (
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/console"
)

// TestConsole_NoHolidayAfterDeparture ensures that no page offers a holiday forward for somebody who has left, and that none keeps a copy.
func TestConsole_NoHolidayAfterDeparture(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		hasCatchAll bool
		outcome     []string
	}{
		"forwarded":         {outcome: []string{"outcome", "forward", "successor", anna, "until", "7d"}},
		"rejected":          {outcome: []string{"outcome", "reject"}},
		"moved":             {outcome: []string{"outcome", "moved", "successor", "rita@new.example"}},
		"under a catch-all": {hasCatchAll: true, outcome: []string{"outcome", "reject"}},
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			r := newRitasDesk(t)
			if test.hasCatchAll {
				r.put("aliases", "@example.com", colleague)
				r.put("aliases", rita, rita)
			}
			r.shows(true, "/forward?", "/person?address="+rita)
			r.shows(true, "/forward?", ritasEntry)
			r.save("/departure", append([]string{"address", rita}, test.outcome...)...)
			for _, address := range []string{rita, nickname} {
				r.shows(false, "/forward?", "/person?address="+address)
				r.shows(false, "/forward?", "/tables/aliases/entry?key="+address)
				r.wants(409, "has ended", "GET", forwardPath+"?address="+address, "")
				r.send(409, "has ended", forwardPath, "address", address, "to", colleague, "until", "7d", "keep_copy", "on")
			}
		})
	}
}

// TestConsole_MistypedDeparture ensures that the departure of an unknown address is refused, and that any trace of a person suffices.
func TestConsole_MistypedDeparture(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRitasDesk(t)
		refusesTypo := func() {
			const refusal = "no mailbox or alias riat@example.com"
			r.send(404, refusal, "/departure", "address", "riat@example.com", "outcome", "reject")
			r.send(404, refusal, "/departure", "address", "riat@example.com", "outcome", "forward", "successor", anna, "until", "7d")
			r.send(404, refusal, "/departure", "address", "riat@example.com", "outcome", "moved", "successor", "r@new.example")
			r.wants(404, refusal, "POST", "/v1/people/departure", `{"address":"riat@example.com","outcome":"moved","successor":"r@new.example"}`)
		}
		refusesTypo()

		// A second departure corrects the first, and a directory may have deleted the mailbox of a member already.
		r.save("/departure", "address", rita, "outcome", "reject")
		r.departRita()
		r.put("aliases", "crew@example.com", colleague+", gone@example.com")
		r.save("/departure", "address", "gone@example.com", "outcome", "reject")

		r.put("aliases", "@example.com", colleague)
		refusesTypo()
	})
}

// TestConsole_TokenConflict ensures that a stale form does not give back a right, unless its user then chooses that.
func TestConsole_TokenConflict(t *testing.T) {
	simulate(t, func(t *testing.T) {
		local, r := newSiteDesk(t)
		ben := r.as(local, api.Token{Name: "ben", Write: true})
		const path = "/people/edit?name=ben"
		stale := r.shows(true, `name="write" checked`, path)
		ben.shows(true, "", "/") // The use of a token is no change.
		r.send(303, "Saved.", path, hidden(stale)...)

		conflict := r.send(412, "ben may only read", path, hidden(stale, "write", "on", "table", "aliases")...)
		ben.wants(403, "read-only", "PUT", entryPath("aliases", rita), `{"value":"`+colleague+`"}`)
		if !strings.Contains(conflict, `name="write" checked`) {
			t.Errorf("the page has lost the input: %s", conflict)
		}
		r.send(303, "Saved.", path, hidden(conflict, "write", "on")...)
		ben.put("aliases", rita, colleague)

		for _, change := range []string{`{"domains":["example.com"]}`, `{"tables":["aliases"]}`, `{"admin":true}`, `{"expires":"2099-01-01T00:00:00Z"}`} {
			stale = r.shows(true, "", path)
			r.wants(200, "", "PATCH", "/v1/tokens/ben", change)
			r.send(412, "somebody else has changed this token", path, hidden(stale)...)
		}
	})
}

// TestConsole_EndDateInZone ensures that the form for a forward shows and takes its end in the zone in which that was entered.
func TestConsole_EndDateInZone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRitasDesk(t)
		r.save("/departure", "address", rita, "outcome", "forward", "successor", anna, "until", "2099-01-08", "zone", "Asia/Tokyo")
		r.cookie = console.SessionCookie + "-zone=Asia/Tokyo"
		r.shows(true, "<option selected>Asia/Tokyo", ritasEntry)
		r.shows(true, `value="2099-01-08 23:59:59"`, ritasEntry)

		r.editForward("expires", "2098-03-15")
		r.wants(200, "2098-03-15T14:59:59Z", "GET", entryPath("aliases", nickname), "")
		r.reads("/person?address="+rita, "15 Mar 2098, 23:59 in Asia/Tokyo")
		r.editForward("expires", "2098-03-15", "zone", "Pacific/Honolulu")
		r.wants(200, "2098-03-16T09:59:59Z", "GET", entryPath("aliases", rita), "")
	})
}
