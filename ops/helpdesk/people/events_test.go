package people_test

import (
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
)

const (
	carol = "carol@x.test"
	erin  = "erin@x.test"
)

// TestDeparture_Plan ensures that a departure finds each spelling of the person, and nobody else.
func TestDeparture_Plan(t *testing.T) {
	reject := people.Departure{Address: carol, Outcome: people.Reject}
	const closedUnderCatchAll = "users carol@x.test; virtual carol@x.test carol@x.test; transport carol@x.test error:5.1.1 User unknown; "
	checkPlans(t, map[string]planCase{
		"spellings": {
			entries: `virtual @old.test @x.test; virtual a@x.test Carol, erin; virtual b@x.test carol+b@old.test, erin;
				virtual c@x.test admin@localhost, erin; virtual d@x.test carol@far.test, erin`,
			event: reject,
			edits: `users carol@x.test; virtual a@x.test erin; virtual b@x.test erin; virtual c@x.test erin;
				transport carol@x.test error:5.1.1 User unknown`,
		},
		"copies and bare keys": {
			entries: "bcc carol me@far.test; bcc erin@x.test carol; virtual cc carol; virtual carol carol, me@far.test",
			event:   reject,
			edits:   "users carol@x.test; bcc carol; bcc erin@x.test; virtual cc; virtual carol",
		},
		"a name with the delimiter": {
			entries: "users carol-ann@x.test OK; virtual a@x.test carol-ann, carol-news",
			event:   reject,
			edits:   "users carol@x.test; virtual a@x.test carol-ann",
		},
		"a namesake is not forwarded": {
			entries: "users carol-ann@x.test OK; users carol-jo@x.test OK; virtual carol-jo@x.test boss",
			event:   people.Departure{Address: carol, Outcome: people.Forward, Successor: erin, Until: nextWeek()},
			edits:   "users carol@x.test; virtual carol@x.test ~erin@x.test; virtual carol-ann@x.test carol-ann@x.test",
		},
		"a namesake is not rejected": {
			entries: "users carol-ann@x.test OK; users @x.test OK",
			event:   reject,
			edits:   "users carol@x.test",
			report:  "carol-ann@x.test",
		},
		"a namesake has not moved": {
			entries: "users carol-ann@x.test OK",
			event:   people.Departure{Address: carol, Outcome: people.Moved, Successor: "c@far.test"},
			refusal: api.Refused,
		},
		"a colleague with a hidden forward": {
			entries: "virtual boss@x.test carol; virtual boss former@far.test",
			event:   reject,
			edits:   "users carol@x.test; virtual boss@x.test boss@x.test",
		},
		"colleagues": {
			entries: `virtual boss@x.test carol; virtual root@mx.test carol; virtual kim@open.test carol;
				virtual a@x.test boss, root@mx.test, kim@open.test`,
			event: reject,
			edits: "users carol@x.test; virtual boss@x.test; virtual root@mx.test; virtual kim@open.test",
		},
		"a colleague under a catch-all": {
			entries: "virtual kim@open.test carol; virtual @open.test erin",
			event:   reject,
			edits:   "users carol@x.test; virtual kim@open.test kim@open.test",
		},
		"a second mailbox": {
			entries: "virtual erin@x.test carol; virtual a@x.test erin, boss",
			event:   people.Departure{Address: carol, Outcome: people.Reject, SamePerson: []string{erin}},
			edits:   "users carol@x.test; users erin@x.test; virtual erin@x.test; virtual a@x.test boss",
		},
		"an account": {
			entries: "virtual a@x.test daemon@localhost, erin",
			event:   people.Departure{Address: "daemon@mx.test", Outcome: people.Reject},
			edits:   "virtual a@x.test erin; transport daemon@mx.test error:5.1.1 User unknown",
		},
		"a file": {
			entries: "virtual a@x.test dd@x.test, erin",
			event:   people.Departure{Address: "dave@x.test", Outcome: people.Reject},
			edits:   "users dave@x.test; virtual a@x.test erin; transport dave@x.test error:5.1.1 User unknown",
			report:  "Key:filed@x.test",
		},
		"a list in the local aliases": {
			entries: "users fred@x.test OK",
			event:   people.Departure{Address: "fred@x.test", Outcome: people.Reject},
			edits:   "users fred@x.test",
			report:  "Key:crew@mx.test",
		},
		"an included list": {
			entries: "users gina@x.test OK",
			event:   people.Departure{Address: "gina@x.test", Outcome: people.Reject},
			edits:   "users gina@x.test",
			report:  "Key:guild@mx.test",
		},
		"a bare key in a file": {
			entries: "users ida@x.test OK",
			event:   people.Departure{Address: "ida@x.test", Outcome: people.Reject},
			edits:   "users ida@x.test",
			report:  "Key:bare@x.test",
		},
		"sender logins": {
			entries: "logins carol@x.test u7; logins a@x.test erin, U7; logins b@x.test carol; logins c@x.test u77",
			event:   reject,
			edits:   "users carol@x.test",
			report:  "send as a@x.test, b@x.test, carol@x.test.",
		},
		"the postmaster with a successor": {
			entries: "virtual postmaster@x.test carol; virtual a@x.test postmaster@x.test, dave",
			event:   people.Departure{Address: carol, Outcome: people.Reject, Successor: erin},
			edits:   "users carol@x.test; virtual postmaster@x.test erin@x.test",
		},
		"root with a successor": {
			entries: "virtual root@mx.test carol",
			event:   people.Departure{Address: carol, Outcome: people.Reject, Successor: erin},
			edits:   "users carol@x.test; virtual root@mx.test erin@x.test",
		},
		"rejected under a catch-all": {
			entries: "virtual @x.test erin",
			event:   reject,
			edits:   closedUnderCatchAll + "guards carol@x.test 550 5.1.1 User unknown",
		},
		"under a catch-all, without a table of rules": {
			entries: "virtual @x.test erin",
			tables:  []string{"users", "virtual", "transport"},
			event:   reject,
			edits:   closedUnderCatchAll,
			report:  "It then bounces",
		},
		"the abuse desk without a successor": {
			entries: "virtual abuse@x.test carol",
			event:   reject,
			edits:   "users carol@x.test; virtual abuse@x.test",
			report:  "Nobody is left to get the mail for abuse@x.test",
		},
		"an inherited forward": {
			entries: "virtual gone@x.test ~carol",
			event:   people.Departure{Address: carol, Outcome: people.Forward, Successor: erin, Until: nextWeek()},
			edits:   "users carol@x.test; virtual carol@x.test ~erin@x.test; virtual gone@x.test ~erin@x.test",
		},
		"no inheritance for a new employer": {
			entries: "virtual gone@x.test ~carol",
			event:   people.Departure{Address: carol, Outcome: people.Moved, Successor: "c@far.test"},
			edits:   "users carol@x.test; virtual gone@x.test; transport carol@x.test error:5.1.6 User has moved to c@far.test",
		},
		"a domain that the token cannot see": {
			entries: "virtual @old.test @x.test; virtual a@x.test carol@old.test, erin",
			domains: []string{"x.test"},
			event:   reject,
			edits:   "users carol@x.test",
			report:  "Undecided:[{Table:virtual Key:a@x.test}]",
		},
		"handing over a stranger": {
			event:   people.Departure{Address: carol, Outcome: people.Reject, Successor: erin, HandOver: []string{"boss@x.test"}},
			refusal: api.BadData,
		},
		"nobody": {event: people.Departure{Address: "carl@x.test", Outcome: people.Reject}, refusal: api.NotFound},
	})
}

// TestArrival_Plan ensures that a new person gets mail, and takes nobody else's.
func TestArrival_Plan(t *testing.T) {
	const kim = "kim@x.test"
	checkPlans(t, map[string]planCase{
		"everything": {
			entries: "virtual a@x.test erin",
			event:   people.Arrival{Address: " Kim@X.test", Aliases: []string{"k@old.test"}, Lists: []string{"a@x.test"}, Login: "kim"},
			edits: `users kim@x.test OK; virtual k@old.test kim@x.test; virtual a@x.test erin, kim@x.test;
				logins kim@x.test kim; logins k@old.test kim`,
		},
		"an address that was closed under a catch-all": {
			entries: "virtual @x.test erin; virtual kim@x.test kim@x.test; guards kim@x.test 550 5.1.1 User unknown",
			event:   people.Arrival{Address: kim},
			edits:   "users kim@x.test OK; guards kim@x.test",
		},
		"a mailbox that has a login": {
			entries: "logins boss@x.test assistant",
			event:   people.Arrival{Address: "boss@x.test", Login: "boss"},
			edits:   "logins boss@x.test assistant, boss",
		},
		"a closed address under a catch-all": {
			entries: "virtual @x.test erin; transport kim@x.test error:5.1.1 User unknown",
			event:   people.Arrival{Address: kim},
			edits:   "users kim@x.test OK; virtual kim@x.test kim@x.test; transport kim@x.test",
		},
		"a blocked mailbox": {
			entries: "transport boss@x.test error:5.7.1 Suspended",
			event:   people.Arrival{Address: "boss@x.test"},
			refusal: api.Refused,
		},
		"a temporary block": {
			entries: "transport kim@x.test ~retry:",
			event:   people.Arrival{Address: kim},
			refusal: api.Refused,
		},
		"a name that extends a forwarded one": {
			entries: "virtual carol@x.test me@far.test",
			event:   people.Arrival{Address: "carol-ann@x.test"},
			edits:   "users carol-ann@x.test OK; virtual carol-ann@x.test carol-ann@x.test",
		},
		"closed in a table that the token cannot see": {
			entries: "transport kim@x.test error:5.1.1 User unknown",
			tables:  []string{"users", "virtual"},
			event:   people.Arrival{Address: kim},
			refusal: api.Refused,
		},
		"a mailbox in a directory": {
			event: people.Arrival{Address: "boss@x.test", Aliases: []string{kim}},
			edits: "virtual kim@x.test boss@x.test",
		},
		"a mailbox with an alias to itself": {
			entries: "virtual boss@x.test boss@x.test; virtual a@x.test erin",
			event:   people.Arrival{Address: "boss@x.test", Lists: []string{"a@x.test"}},
			edits:   "virtual a@x.test erin, boss@x.test",
		},
		"a namesake":           {event: people.Arrival{Address: carol, Aliases: []string{kim}}, refusal: api.Exists},
		"an alias in use":      {event: people.Arrival{Address: kim, Aliases: []string{"boss@x.test"}}, refusal: api.Exists},
		"a forward that runs":  {entries: "virtual kim@x.test ~erin", event: people.Arrival{Address: kim}, refusal: api.Exists},
		"an alias domain":      {event: people.Arrival{Address: "kim@old.test"}, refusal: api.Refused},
		"a mistyped list":      {event: people.Arrival{Address: kim, Lists: []string{"a@x.test"}}, refusal: api.BadData},
		"a mistyped domain":    {event: people.Arrival{Address: "kim@y.test"}, refusal: api.BadData},
		"an invisible padding": {event: people.Arrival{Address: "\u200bkim@x.test"}, refusal: api.BadData},
	})
}

// TestNameChange_Plan ensures that both addresses reach the person afterwards.
func TestNameChange_Plan(t *testing.T) {
	const cleo = "cleo@x.test"
	rename := people.NameChange{Address: carol, NewAddress: cleo}
	checkPlans(t, map[string]planCase{
		"everything": {
			entries: "virtual carol@x.test carol, me@far.test; virtual a@x.test carol+a, erin; logins carol@x.test c1",
			event:   rename,
			edits: `users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; virtual cleo@x.test cleo@x.test, me@far.test;
				virtual a@x.test cleo+a@x.test, erin; logins cleo@x.test c1`,
		},
		"beside a namesake": {
			entries: "users carol-ann@x.test OK",
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; virtual carol-ann@x.test carol-ann@x.test",
		},
		"a rewritten sender": {
			entries: "canonical u7 carol@x.test; canonical carol carol@x.test; canonical u8 carol@far.test",
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; canonical u7 cleo@x.test; canonical carol cleo@x.test",
		},
		"a sender with a long name": {
			entries: "virtual carol.orr@x.test carol; canonical carol@x.test carol.orr@x.test",
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; virtual carol.orr@x.test cleo@x.test",
			report:  "still makes carol@x.test send as carol.orr@x.test",
		},
		"a blocked sender": {
			entries: "senders carol@x.test REJECT",
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; senders cleo@x.test REJECT",
			report:  "copies that block",
		},
		"a blocked mailbox": {
			entries: "transport carol@x.test error:5.7.1 Suspended",
			event:   rename,
			refusal: api.Refused,
		},
		"a transport": {
			entries: "transport carol@x.test smtp:[other]",
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; transport cleo@x.test smtp:[other]",
		},
		"a transport that the token cannot see": {
			entries: "transport carol@x.test smtp:[other]",
			tables:  []string{"users", "virtual"},
			event:   rename,
			edits:   "virtual cleo@x.test carol@x.test",
			report:  "becomes an alias",
		},
		"a blind copy that the token cannot see": {
			entries: "bcc carol@x.test erin@x.test",
			tables:  []string{"users", "virtual"},
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test",
			report:  "are not copied",
		},
		"to a double name": {
			event: people.NameChange{Address: carol, NewAddress: "carol-orr@x.test"},
			edits: `users carol@x.test; users carol-orr@x.test OK; virtual carol@x.test carol-orr@x.test;
				virtual carol-orr@x.test carol-orr@x.test`,
		},
		"to an own alias": {
			entries: "virtual cleo@x.test carol",
			event:   rename,
			edits:   "users carol@x.test; users cleo@x.test OK; virtual carol@x.test cleo@x.test; virtual cleo@x.test",
		},
		"after the directory": {
			entries: "virtual a@x.test chief, erin",
			event:   people.NameChange{Address: "chief@x.test", NewAddress: "boss@x.test"},
			edits:   "virtual chief@x.test boss@x.test; virtual a@x.test boss@x.test, erin",
		},
		"before the directory": {event: people.NameChange{Address: "boss@x.test", NewAddress: cleo}, edits: "virtual cleo@x.test boss@x.test"},
		"to a colleague":       {event: people.NameChange{Address: carol, NewAddress: erin}, refusal: api.Exists},
		"nobody":               {event: people.NameChange{Address: "carl@x.test", NewAddress: cleo}, refusal: api.NotFound},
	})
}

// A holiday is an event that forwards an address to Erin.
type holiday string

func (address holiday) Plan(d *people.Directory) (people.Plan, error) {
	forward := parseEdits("virtual " + string(address) + " ~erin")[0]
	forward.Expires = forward.Expires.AddDate(0, 0, -1) // The holiday ends before the temporary values of the site.
	return d.PlanForward(forward), nil
}

// TestDirectory_PlanForward ensures that a holiday forward takes no namesake's mail, or says that it may.
func TestDirectory_PlanForward(t *testing.T) {
	checkPlans(t, map[string]planCase{
		"a namesake": {
			entries: "users carol-ann@x.test OK; users carol-jo@open.test OK",
			event:   holiday(carol),
			edits:   "virtual carol@x.test ~erin; virtual carol-ann@x.test carol-ann@x.test",
			report:  "Doubts:[]",
		},
		"a namesake with a bare alias": {
			entries: "users carol-ann@x.test OK; virtual carol-ann dave",
			event:   holiday(carol),
			edits:   "virtual carol@x.test ~erin; virtual carol-ann@x.test dave@x.test",
		},
		"the shorter holiday of a namesake": {
			entries: "users carol-ann@x.test OK; virtual carol@x.test ~dave; virtual carol-ann@x.test ~carol-ann",
			event:   holiday("carol-ann@x.test"),
			edits:   "virtual carol-ann@x.test ~erin",
			report:  "follows the forward of carol@x.test",
		},
		"the same above a permanent alias": {
			entries: "users carol-ann@x.test OK; virtual carol@x.test ~dave; virtual carol-ann@x.test carol-ann",
			event:   holiday("carol-ann@x.test"),
			edits:   "virtual carol-ann@x.test ~erin",
			report:  "Remarks:[]",
		},
		"a namesake in a file": {
			event: holiday("hugo@x.test"),
			edits: "virtual hugo@x.test ~erin; virtual hugo-ann@x.test hugo-ann@x.test",
		},
		"a file that the token cannot see": {
			domains: []string{"x.test"},
			event:   holiday(carol),
			edits:   "virtual carol@x.test ~erin",
			report:  "Not all mailboxes can be listed",
		},
	})
}

// TestLeaving_Plan ensures that a member can leave any list, unless it would then be empty.
func TestLeaving_Plan(t *testing.T) {
	leaving := people.Leaving{Address: carol, List: api.Place{Table: "virtual", Key: "team@x.test"}}
	checkPlans(t, map[string]planCase{
		"temporary list":        {entries: "virtual team@x.test ~carol, erin", event: leaving, edits: "virtual team@x.test ~erin"},
		"not a member":          {entries: "virtual team@x.test erin", event: leaving, refusal: api.NotFound},
		"last member":           {entries: "virtual team@x.test carol", event: leaving, refusal: api.Refused},
		"in two spellings":      {entries: "virtual team@x.test carol, carol+team@x.test", event: leaving, refusal: api.Refused},
		"last temporary member": {entries: "virtual team@x.test ~carol", event: leaving, refusal: api.Refused},
	})
}
