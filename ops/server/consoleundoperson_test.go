package server

import (
	"slices"
	"strings"
	"testing"
)

const (
	forwardPath = "/tables/aliases/forward"
	rita        = "rita@example.com"
	ritasEntry  = "/tables/aliases/entry?exact&key=" + rita
)

// save is insist for a form that must be saved. It returns the path of the Undo button in the confirmation.
func (r *remote) save(path string, fields ...string) (undoPath string) {
	r.t.Helper()
	location, refusal := r.insist(path, fields...)
	if location == "" {
		r.t.Fatalf("POST %s %q is refused: %s", path, fields, refusal)
	}
	_, page, _ := r.do("GET", location, "")
	return r.undoPathIn(page, location)
}

// editForward submits the form for rita's entry with some changed fields.
func (r *remote) editForward(fields ...string) (undoPath string) {
	r.t.Helper()
	_, page, _ := strings.Cut(r.shows(true, "Temporary until", ritasEntry), `id="form"`)
	return r.save(ritasEntry, hidden(page, fields...)...)
}

// delivers ensures who gets the mail for an address.
func (r *remote) delivers(address string, want ...string) {
	r.t.Helper()
	if got := r.recipientsOf(address); !slices.Equal(got, want) {
		r.t.Errorf("the mail for %s goes to %q, want %q", address, got, want)
	}
}

// newRitasDesk returns a desk on which rita has a mailbox and a nickname, and is on the list info@.
func newRitasDesk(t *testing.T) *remote {
	_, r := newSiteDesk(t)
	r.put("recipients", rita, "OK")
	r.put("aliases", nickname, rita)
	r.put("aliases", "info@example.com", colleague+", "+rita)
	return r
}

func (r *remote) departRita() (undoPath string) {
	r.t.Helper()
	return r.save("/departure", "address", rita, "outcome", "forward", "successor", anna, "until", "2099-01-08")
}

// TestConsole_UndoCorrectedDeparture ensures that the undo of a departure also reverts each later correction of its forwards.
func TestConsole_UndoCorrectedDeparture(t *testing.T) {
	t.Parallel()
	for name, correct := range map[string]func(*remote){
		"a new end date":  func(r *remote) { r.editForward("expires", "2098-03-15") },
		"a new successor": func(r *remote) { r.editForward("value", colleague) },
		"an early end":    func(r *remote) { r.editForward("do", "end") },
		"a second departure": func(r *remote) {
			r.save("/departure", "address", rita, "outcome", "forward", "successor", colleague, "until", "2097-01-08")
		},
		"one address by the API": func(r *remote) {
			r.wants(200, "", "PUT", entryPath("aliases", nickname), `{"value":"`+anna+`","expires":"7d","note":""}`)
		},
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			r := newRitasDesk(t)
			undo := r.departRita()
			correct(r)
			r.send(200, "Undo the change", undo)
			r.save(undo)
			r.delivers(rita, rita)
			r.delivers(nickname, rita)
			r.delivers("info@example.com", colleague, rita)
			r.reads("/changes", "desk undid the departure of "+rita)
		})
	}
}

// TestConsole_UndoDepartureOfOneEntry ensures the same for a person who has nothing but one alias, and that the history offers it.
func TestConsole_UndoDepartureOfOneEntry(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, r := newSiteDesk(t)
		r.put("aliases", rita, "u7@far.example")
		undo := r.departRita()
		r.editForward("expires", "2098-03-15")
		r.shows(true, "Undo: desk recorded that "+rita+" has left", "/changes")
		r.save(undo)
		r.delivers(rita, "u7@far.example")
		r.reads("/changes", "undid the departure of "+rita, "changed the end date of a forward in aliases: "+rita)
	})
}

// TestConsole_UndoOvertaken ensures that an undo is refused while a later task depends on the change, and works once that is undone.
func TestConsole_UndoOvertaken(t *testing.T) {
	t.Parallel()
	const rosa, crew = "rosa@example.com", "crew@example.com"
	rename := func(r *remote) string { return r.save("/name-change", "address", rita, "new_address", rosa) }
	rosaJoins := func(r *remote) string { return r.save(membershipPath, "address", rosa, "list", crew) }
	for name, test := range map[string]struct {
		earlier, later func(*remote) (undoPath string)
	}{
		"a new name goes on holiday": {
			earlier: rename,
			later:   func(r *remote) string { return r.save(forwardPath, "address", rosa, "to", anna, "until", "7d") },
		},
		"a new name joins a list": {earlier: rename, later: rosaJoins},
		"a new name departs": {
			earlier: rename,
			later: func(r *remote) string {
				return r.save("/departure", "address", rosa, "outcome", "forward", "successor", anna, "until", "2099-01-08")
			},
		},
		"a new name is rejected": {
			earlier: rename,
			later:   func(r *remote) string { return r.save("/departure", "address", rosa, "outcome", "reject") },
		},
		"a new name changes again": {
			earlier: rename,
			later:   func(r *remote) string { return r.save("/name-change", "address", rosa, "new_address", "rose@example.com") },
		},
		"a new person joins a list": {
			earlier: func(r *remote) string { return r.save("/arrival", "address", rosa) },
			later:   rosaJoins,
		},
		"a former member departs": {
			earlier: func(r *remote) string {
				return r.save(membershipPath, "address", rita, "list", "info@example.com", "leave", "aliases")
			},
			later: (*remote).departRita,
		},
		"a departure gets another outcome": {
			earlier: (*remote).departRita,
			later: func(r *remote) string {
				return r.save("/departure", "address", rita, "outcome", "moved", "successor", "rita@new.example")
			},
		},
		"the address of an ended forward is given out again": {
			earlier: func(r *remote) string {
				r.departRita()
				return r.editForward("do", "end")
			},
			later: func(r *remote) string { return r.save("/arrival", "address", rita) },
		},
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			r := newRitasDesk(t)
			r.put("aliases", crew, colleague+", "+anna)
			undoEarlier := test.earlier(r)
			undoLater := test.later(r)
			r.send(412, "Undo the later change first", undoEarlier)
			r.save(undoLater)
			r.save(undoEarlier)
		})
	}
}

// TestConsole_UndoForNewOwner ensures that an undo does not put the next owner of an address on the list of the previous one.
func TestConsole_UndoForNewOwner(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRitasDesk(t)
		undo := r.save(membershipPath, "address", rita, "list", "info@example.com", "leave", "aliases")
		r.save("/departure", "address", rita, "outcome", "reject")
		r.save("/arrival", "address", rita)
		r.send(412, "has been given out again", undo)
	})
}

// TestConsole_HistoryOfEndDate ensures that the history names a new end date, and takes no repeated arrival for an undone departure.
func TestConsole_HistoryOfEndDate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRitasDesk(t)
		r.departRita()
		r.editForward("expires", "2098-03-15")
		r.reads("/changes", "desk changed the end date of 2 forwards in aliases", "The new end date is 15 Mar 2098.", "End date changed: ")

		r.save(r.save(r.save("/arrival", "address", "kim@example.com", "aliases", "k@example.com")))
		r.shows(false, "undid the departure", "/changes")
	})
}

// TestConsole_UndoDepartureOfSuccessor ensures that two departures, of a person and then of her successor, can be undone in that order.
func TestConsole_UndoDepartureOfSuccessor(t *testing.T) {
	t.Parallel()
	const sam = "sam@example.com"
	for name, outcome := range map[string][]string{
		"rejected":  {"outcome", "reject"},
		"forwarded": {"outcome", "forward", "successor", colleague, "until", "2099-01-08"},
	} {
		simulateSubtest(t, name, func(t *testing.T) {
			r := newRitasDesk(t)
			r.put("recipients", sam, "OK")
			r.put("aliases", "s@example.com", sam)
			undoRita := r.save("/departure", "address", rita, "outcome", "forward", "successor", sam, "until", "2099-01-08")
			undoSam := r.save("/departure", append([]string{"address", sam}, outcome...)...)
			r.save(undoRita)
			r.send(200, "Undo the change", undoSam)
			if done := unfoldedText(r.confirm(undoSam)); strings.Contains(done, "has not rejoined") {
				t.Errorf("the confirmation is: %s", done)
			}
			r.delivers(rita, rita)
			r.delivers(nickname, rita)
			r.delivers(sam, sam)
		})
	}
}

// TestConsole_UndoDepartureOfStandIn ensures that a holiday forward ends with its only stand-in, and is never taken for a list to rejoin.
func TestConsole_UndoDepartureOfStandIn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const sam = "sam@example.com"
		r := newRitasDesk(t)
		r.put("recipients", sam, "OK")
		r.save(forwardPath, "address", rita, "to", sam, "until", "7d", "keep_copy", "on")
		r.delivers(rita, rita, sam)
		undo := r.save("/departure", "address", sam, "outcome", "reject")
		r.shows(false, "is forwarded to", "/person?address="+rita)
		r.save(undo)
		r.delivers(rita, rita, sam)

		undo = r.save("/departure", "address", sam, "outcome", "forward", "successor", colleague, "until", "2099-01-08")
		r.editForward("do", "end")
		if done := unfoldedText(r.confirm(undo)); strings.Contains(done, "has not rejoined") {
			t.Errorf("the confirmation is: %s", done)
		}
	})
}

// TestConsole_DepartedStaysDeparted ensures that no form turns a departed person into a list, and that her page offers no change of name.
func TestConsole_DepartedStaysDeparted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRitasDesk(t)
		r.shows(true, "Change of name", "/person?address="+rita)
		r.departRita()
		r.shows(false, "Change of name", "/person?address="+rita)

		_, page, _ := strings.Cut(r.shows(false, "Empty means never", ritasEntry), `id="form"`)
		if location, refusal := r.insist(ritasEntry, hidden(page, "expires", "")...); location != "" || !strings.Contains(refusal, "needs an end") {
			t.Errorf("without an end, the form leads to %q, and says: %s", location, refusal)
		}
		r.shows(true, "End it now", "/person?address="+rita)

		// One of her other addresses can still pass to the successor permanently.
		nicknameEntry := "/tables/aliases/entry?exact&key=" + nickname
		_, page, _ = strings.Cut(r.shows(true, "Empty means never", nicknameEntry), `id="form"`)
		r.save(nicknameEntry, hidden(page, "expires", "")...)
	})
}
