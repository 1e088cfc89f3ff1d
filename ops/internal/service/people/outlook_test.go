package people_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/service"
	"postraft/ops/internal/service/people"
	"postraft/ops/tables"
)

// describeSurprises returns "CAUTION ADDRESS" for each, sorted, and without the domain x.test.
func describeSurprises(outlook people.Outlook) string {
	var lines []string
	for _, surprise := range outlook.Surprises {
		lines = append(lines, strings.TrimSpace(string(surprise.Caution)+" "+surprise.Effect.Address+" "+surprise.Detail))
	}
	slices.Sort(lines)
	return strings.ReplaceAll(strings.Join(lines, "; "), "@x.test", "")
}

// TestOutlook_OfEvents ensures that each consequence which an event is not for is a surprise, and that no other is.
func TestOutlook_OfEvents(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	const tom = "users tom.berg@x.test OK; users una@x.test OK; users vic@x.test OK; "
	const guarded = tom + "virtual @old.test @x.test; virtual board@x.test una, vic; guards board@x.test REJECT; "
	leaves := people.Departure{Address: "tom.berg@x.test", Outcome: people.Reject}
	isSucceeded := people.Departure{Address: "tom.berg@x.test", Outcome: people.Forward, Successor: "una@x.test", Until: nextWeek()}
	byNickname := people.Departure{Address: "tom@x.test", Outcome: people.Reject}
	renaming := people.NameChange{Address: "board@x.test", NewAddress: "heads@x.test"}
	for name, c := range map[string]struct {
		entries string
		event   people.Event
		want    string
	}{
		"nicknames and lists": {
			entries: tom + "virtual tom@x.test tom.berg; virtual tberg@x.test tom.berg; virtual team@x.test tom, una; virtual @old.test @x.test",
			event:   leaves,
		},
		"a private forward":         {entries: tom + "virtual tom.berg@x.test tom.berg, t@far.test; virtual team@x.test tom.berg+x, una", event: leaves},
		"a colleague's holiday":     {entries: tom + "virtual vic@x.test ~tom.berg", event: leaves},
		"inherited for a time":      {entries: tom + "virtual uwe@x.test ~tom.berg", event: leaves, want: "ends-address uwe"},
		"inherited from a namesake": {entries: tom + "virtual ida.berg@x.test tom.berg", event: leaves, want: "ends-address ida.berg"},
		"a catch-all":               {entries: tom + "virtual @old.test tom.berg", event: leaves, want: "ends-address @old.test"},
		"inherited, and passed on":  {entries: tom + "virtual uwe@x.test ~tom.berg", event: isSucceeded, want: "shares-mail uwe"},
		"the short address":         {entries: tom + "virtual tom@x.test tom.berg", event: byNickname, want: "misses-mailbox tom tom.berg"},
		"passed on to somebody whose own forward changes": {
			entries: tom + "virtual uwe@x.test ~tom.berg; virtual una@x.test ~una, tom.berg",
			event:   isSucceeded,
			want:    "shares-mail uwe",
		},
		"a colleague's forward on a list": {entries: tom + "virtual vic@x.test tom.berg; virtual team@x.test vic, una", event: leaves},
		"the short address, and more": {
			entries: tom + "virtual tom@x.test tom.berg@x.test, t@far.test; virtual team@x.test tom.berg@x.test, una",
			event:   byNickname,
			want:    "misses-mailbox tom tom.berg",
		},
		"the short address with its mailbox": {
			entries: tom + "virtual tom@x.test tom.berg",
			event:   people.Departure{Address: "tom@x.test", Outcome: people.Reject, SamePerson: []string{"tom.berg@x.test"}},
		},
		"a list with a rule in each domain":  {entries: guarded + "guards board@old.test REJECT", event: renaming},
		"a list with a rule for all domains": {entries: guarded + "guards board@ REJECT", event: renaming},
		"a list that was open in one domain": {entries: guarded, event: renaming},
		"a list with a rule in main.cf": {
			entries: tom + "virtual @old.test @x.test; virtual fixed@x.test una, vic; guards fixed@x.test REJECT",
			event:   people.NameChange{Address: "fixed@x.test", NewAddress: "heads@x.test"},
			want:    "unprotected heads@old.test",
		},
		"joining a nested list": {
			entries: tom + "virtual team@x.test una; virtual all@x.test team, vic",
			event:   people.Joining{Address: "tom.berg@x.test", List: "team@x.test"},
		},
		"joining a person": {
			entries: tom + "virtual una@x.test una@x.test; virtual pay@x.test una, vic",
			event:   people.Joining{Address: "tom.berg@x.test", List: "una@x.test"},
			want:    "shares-mail pay",
		},
		"leaving a list": {
			entries: tom + "virtual team@x.test una, tom.berg; virtual all@x.test team, vic",
			event:   people.Leaving{Address: "tom.berg@x.test", List: api.Place{Table: "virtual", Key: "team@x.test"}},
		},
		"leaving a list twice over": {
			entries: tom + "virtual team@x.test una, tom.berg; virtual all@x.test team, tom.berg",
			event:   people.Leaving{Address: "tom.berg@x.test", List: api.Place{Table: "virtual", Key: "all@x.test"}},
			want:    "ineffective all",
		},
		"an alias domain": {
			entries: tom + "virtual board@x.test una, vic; guards board@x.test REJECT",
			event:   people.DomainAlias{Domain: "old.test", Target: "x.test"},
		},
		"an alias domain with a catch-all": {
			entries: tom + "virtual @old.test una",
			event:   people.DomainAlias{Domain: "old.test", Target: "x.test"},
			want:    "overwrites @old.test una",
		},
	} {
		s.reset(t, c.entries)
		result, err := s.Session(auth.Operator()).ChangePerson(t.Context(), c.event, service.WriteOptions{DryRun: true})
		if got := describeSurprises(result.Outlook); err != nil || got != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

// TestOutlook_OfEdits ensures the same for entries that somebody has typed.
func TestOutlook_OfEdits(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.reset(t, "users jo@x.test OK; users jo-ann@x.test OK; users una@x.test OK; virtual team@x.test jo, una; virtual crowd@x.test team; "+
		"virtual board@x.test una, jo; guards board@x.test REJECT; virtual fair@x.test jo, una; "+
		"virtual heads@x.test erin; guards heads@ REJECT; partners boss@far.test OK; senders vip@far.test OK")
	opstest.Execute(t, s.Node(), &tables.EditEntries{Edits: parseEdits("virtual fair@x.test ~jo, una, boss")})
	for edits, want := range map[string]string{
		"virtual team@x.test jo":                              "",
		"virtual team@x.test":                                 "ends-address crowd",
		"guards jo@x.test REJECT":                             "loses-mail jo-ann",
		"virtual fair@x.test ~jo, boss":                       "reverts-on-expiry fair",
		"virtual fair@x.test ~jo, una":                        "",
		"guards heads@":                                       "unprotected heads@open.test; unprotected heads",
		"senders far.test REJECT":                             "sender-overridden boss@far.test",
		"senders other.test REJECT":                           "",
		"virtual open@x.test board":                           "unprotected open",
		"virtual open@x.test board; virtual open@x.test ~una": "unprotected open",

		// The rule hides the first change from strangers, but not from the site's own senders.
		"virtual una@x.test una, boss; guards team@x.test REJECT": "shares-mail board; shares-mail crowd; shares-mail fair; shares-mail team",
	} {
		result, err := s.Session(auth.Operator()).Batch(t.Context(), mergeLayers(parseEdits(edits)), service.WriteOptions{DryRun: true})
		if got := describeSurprises(result.Outlook); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", edits, got, err, want)
		}
	}
}

// mergeLayers joins the edit of a permanent value with that of a temporary one for the same key, which must follow it.
func mergeLayers(edits []tables.Edit) []tables.Edit {
	if len(edits) != 2 || string(edits[0].Key) != string(edits[1].Key) {
		return edits
	}
	edits[1].Permanent = new(string(edits[0].Value))
	return edits[1:]
}

// TestDirectory_PlanRename ensures that the rules for an address move with its entry, also those in an alias domain.
func TestDirectory_PlanRename(t *testing.T) {
	const board = "virtual @old.test @x.test; virtual board@x.test carol, dave; guards board@x.test REJECT; guards board@old.test REJECT; "
	const moved = "virtual board@x.test; virtual heads@x.test carol, dave; "
	const copied = moved + "guards heads@x.test REJECT; guards heads@old.test REJECT; "
	checkPlans(t, map[string]planCase{
		"a list":          {entries: board, event: rename{}, edits: copied + "guards board@x.test; guards board@old.test"},
		"a catch-all":     {entries: board + "virtual @x.test erin", event: rename{}, edits: copied},
		"a mailbox stays": {entries: board + "users board@x.test OK", event: rename{}, edits: moved},
	})
}

// A rename is an event that renames the alias board@ to heads@.
type rename struct{}

func (rename) Plan(d *people.Directory) (people.Plan, error) {
	return d.PlanRename(api.Place{Table: "virtual", Key: "board@x.test"}, "heads@x.test"), nil
}

func TestDomainAlias_Plan(t *testing.T) {
	checkPlans(t, map[string]planCase{
		"rules are copied": {
			entries: "guards board@x.test REJECT; guards own@x.test REJECT; virtual own@old.test carol",
			event:   people.DomainAlias{Domain: "old.test", Target: "x.test"},
			edits:   "virtual @old.test @x.test; guards board@old.test REJECT",
			report:  "such as own@old.test",
		},
		"mailboxes without a twin stay": {
			entries: "virtual carol@old.test erin@far.test; virtual dave@old.test erin@far.test",
			event:   people.DomainAlias{Domain: "x.test", Target: "old.test"},
			edits:   "virtual @x.test @old.test; virtual erin@x.test erin@x.test",
		},
		"a loop":           {entries: "virtual @old.test @x.test", event: people.DomainAlias{Domain: "x.test", Target: "old.test"}, refusal: api.BadData},
		"a foreign target": {event: people.DomainAlias{Domain: "old.test", Target: "far.test"}, refusal: api.BadData},
		"another's domain": {domains: []string{"old.test"}, event: people.DomainAlias{Domain: "old.test", Target: "x.test"}, refusal: api.Denied},
	})
}
