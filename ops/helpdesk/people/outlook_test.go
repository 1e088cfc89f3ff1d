package people_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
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
	simulateSite(t, testOutlookOfEvents)
}

func testOutlookOfEvents(t *testing.T, s site) {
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
		"an outsider joins a list inside a protected one": {
			entries: tom + "virtual team@x.test una, vic; virtual all@x.test team, carol; guards all@ REJECT; virtual @old.test @x.test",
			event:   people.Joining{Address: "temp@far.test", List: "team@x.test"},
			want:    "shares-mail all",
		},
		"an outsider joins a protected list": {
			entries: guarded,
			event:   people.Joining{Address: "temp@far.test", List: "board@x.test"},
			want:    "shares-mail board",
		},
		"a colleague joins a protected list":           {entries: guarded, event: people.Joining{Address: "carol@x.test", List: "board@x.test"}},
		"a protected list with an outsider is renamed": {entries: guarded + "virtual una@x.test una, temp@far.test", event: renaming},
		"root without a successor":                     {entries: tom + "virtual root@mx.test tom.berg", event: leaves, want: "ends-address root@mx.test"},
		"root with a successor":                        {entries: tom + "virtual root@mx.test tom.berg", event: isSucceeded},
		"joining an alias that is unlike the name": {
			entries: tom + "virtual jane@old.test u17@far.test; virtual sunny@old.test jane@old.test",
			event:   people.Arrival{Address: "nina@x.test", Lists: []string{"sunny@old.test"}},
			want:    "shares-mail sunny@old.test",
		},
		"joining a person with an assistant": {
			entries: tom + "virtual jane@old.test jane@far.test, vic@x.test",
			event:   people.Joining{Address: "una@x.test", List: "jane@old.test"},
			want:    "shares-mail jane@old.test",
		},
		"joining another name of a list": {
			entries: tom + "virtual chess@x.test vic, carol; virtual games@x.test chess",
			event:   people.Joining{Address: "una@x.test", List: "games@x.test"},
		},
		"joining a list of outsiders": {
			entries: tom + "virtual chess@x.test a@far.test, b@far.test",
			event:   people.Joining{Address: "una@x.test", List: "chess@x.test"},
		},
		"joining during a holiday": {
			entries: tom + "virtual team@x.test una; virtual vic@x.test ~vic, temp@far.test",
			event:   people.Joining{Address: "vic@x.test", List: "team@x.test"},
			want:    "shares-mail team",
		},
		"joining during another member's holiday": {
			entries: tom + "virtual team@x.test una; virtual una@x.test ~temp@far.test",
			event:   people.Joining{Address: "vic@x.test", List: "team@x.test"},
		},
		"joining with a member as the stand-in": {
			entries: tom + "virtual team@x.test una; virtual vic@x.test ~vic, una",
			event:   people.Joining{Address: "vic@x.test", List: "team@x.test"},
		},
		"a successor on holiday": {
			entries: tom + "virtual una@x.test ~una, temp@far.test",
			event:   isSucceeded,
			want:    "shares-mail tom.berg",
		},
		"a list with a member on holiday is renamed": {entries: guarded + "virtual una@x.test ~temp@far.test", event: renaming},
		"an address with an extension": {
			entries: tom + "virtual team@x.test tom.berg, una",
			event:   people.Departure{Address: "tom.berg+news@x.test", Outcome: people.Reject},
			want:    "misses-mailbox tom.berg+news tom.berg",
		},
		"an alias of a closed domain": {
			entries: "guards x.test REJECT; guards dave@x.test DUNNO",
			event:   people.DomainAlias{Domain: "old.test", Target: "x.test"},
			want:    "unprotected carol@old.test; unprotected erin@old.test",
		},
		"an arrival in a closed domain that has an alias": {
			entries: "guards x.test REJECT; virtual @old.test @x.test",
			event:   people.Arrival{Address: "nina@x.test"},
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
		outlook, _, err := s.preview(t, auth.Operator(), c.event)
		if got := describeSurprises(outlook); err != nil || got != c.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, c.want)
		}
	}
}

// TestOutlook_OfEdits ensures the same for entries that somebody has typed.
func TestOutlook_OfEdits(t *testing.T) {
	simulateSite(t, testOutlookOfEdits)
}

func testOutlookOfEdits(t *testing.T, s site) {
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
		"guards team@x.test REJECT":                           "unprotected crowd",
		"guards crowd@x.test REJECT":                          "",
		"senders far.test REJECT":                             "sender-overridden boss@far.test",
		"senders other.test REJECT":                           "",
		"virtual open@x.test board":                           "unprotected open",
		"virtual open@x.test board; virtual open@x.test ~una": "unprotected open",

		// The rule hides the first change from strangers, but not from the site's own senders.
		"virtual una@x.test una, boss; guards team@x.test REJECT": "shares-mail board; shares-mail crowd; shares-mail fair; shares-mail team; " +
			"unprotected crowd",
	} {
		if got := describeSurprises(s.outlookOf(t, mergeLayers(parseEdits(edits)), people.Intent{})); got != want {
			t.Errorf("%s: got %q, want %q", edits, got, want)
		}
	}
}

// TestOutlook_OfEditsDuringHoliday ensures that a stand-in gains no list unasked, but follows a new address of the person.
func TestOutlook_OfEditsDuringHoliday(t *testing.T) {
	simulateSite(t, testOutlookOfEditsDuringHoliday)
}

func testOutlookOfEditsDuringHoliday(t *testing.T, s site) {
	s.reset(t, "virtual team@x.test dave, erin; virtual carol@x.test ~carol, temp@far.test")
	for edits, want := range map[string]string{
		"virtual team@x.test dave, carol": "shares-mail team",
		"virtual pay@x.test carol, erin":  "shares-mail pay",
		"virtual carol.b@x.test carol":    "",
		"virtual @old.test @x.test":       "",
	} {
		if got := describeSurprises(s.outlookOf(t, parseEdits(edits), people.Intent{})); got != want {
			t.Errorf("%s: got %q, want %q", edits, got, want)
		}
	}
}

// TestOutlook_OfWideChanges ensures that no row or address is left out because others precede it, and that the end of an alias domain is
// a surprise.
func TestOutlook_OfWideChanges(t *testing.T) {
	simulateSite(t, testOutlookOfWideChanges)
}

func testOutlookOfWideChanges(t *testing.T, s site) {
	rows := func(count int, format string) string {
		var text strings.Builder
		for i := range count {
			fmt.Fprintf(&text, format, i)
		}
		return text.String()
	}
	const site = "virtual board@x.test carol, dave; guards board@ REJECT; virtual team@x.test a0, dave; " +
		"domains shop.test OK; virtual @shop.test @x.test; partners zoe@z.test OK; virtual gone@x.test gone@x.test; " +
		"guards gone@x.test 550 5.1.1 User unknown; "
	s.reset(t, site+rows(30, "users a%d@x.test OK; virtual b%[1]d@open.test carol; "))
	for name, c := range map[string]struct{ edits, want string }{
		"an import": {
			edits: rows(320, "virtual c%d@x.test carol; ") + "virtual a0@x.test carol; virtual vip@x.test board",
			want:  "shares-mail team; takes-over a0; unprotected vip",
		},
		"a long list":              {edits: "virtual vip@x.test " + rows(30, "a%d, ") + "board", want: "unprotected vip"},
		"many blocks":              {edits: rows(40, "senders a%d.test REJECT; ") + "senders z.test REJECT", want: "sender-overridden zoe@z.test"},
		"a route for a domain":     {edits: "transport x.test smtp:[inside]"},
		"a route for subdomains":   {edits: "transport .far.test smtp:[inside]"},
		"a default route":          {edits: "transport * smtp:[inside]", want: "loses-mail crew@mx.test; loses-mail guild@mx.test"},
		"an alias domain's entry":  {edits: "virtual @shop.test", want: "ends-address @shop.test x.test"},
		"an alias domain":          {edits: "domains shop.test", want: "ends-address @shop.test x.test"},
		"an alias for a departure": {edits: "virtual gone@x.test carol", want: "ineffective gone"},
	} {
		outlook := s.outlookOf(t, parseEdits(c.edits), people.Intent{})
		if got := describeSurprises(outlook); got != c.want || outlook.IsPartial {
			t.Errorf("%s: got %q, partial: %v; want %q", name, got, outlook.IsPartial, c.want)
		}
	}
}

// TestOutlook_OfDomainToken ensures that a token learns of a protection that ends in an alias domain, but not of that domain's name.
func TestOutlook_OfDomainToken(t *testing.T) {
	simulateSite(t, testOutlookOfDomainToken)
}

func testOutlookOfDomainToken(t *testing.T, s site) {
	secret, err := s.Session(auth.Operator()).CreateToken(t.Context(), api.Token{Name: "desk", Write: true, Domains: []string{"x.test"}})
	if err != nil {
		t.Fatal(err)
	}
	delegate, err := s.Authenticate(t.Context(), secret)
	if err != nil {
		t.Fatal(err)
	}
	const board = "virtual @old.test @x.test; virtual board@x.test carol@x.test, dave@x.test; guards board@x.test REJECT; "
	for entries, want := range map[string]string{
		board + "guards board@old.test REJECT":                               "unprotected-elsewhere heads",
		board + "guards board@old.test REJECT; guards heads@old.test REJECT": "",
		board: "",
	} {
		s.reset(t, entries)
		renaming := people.NameChange{Address: "board@x.test", NewAddress: "heads@x.test"}
		outlook, report, err := s.preview(t, delegate, renaming)
		if got := describeSurprises(outlook); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", entries, got, err, want)
		}
		if shown := fmt.Sprint(outlook, report); strings.Contains(shown, "old.test") {
			t.Errorf("%s: the token sees %s", entries, shown)
		}
	}

	s.reset(t, "virtual @x.test erin@x.test")
	if _, report, err := s.preview(t, delegate, people.Departure{Address: "carol@x.test", Outcome: people.Reject}); err != nil {
		t.Errorf("a departure under a catch-all fails: %v, %+v", err, report)
	}
}

// TestOutlook_OfEndedDomain ensures that a protected list does not count as a recipient once its domain is somebody else's.
func TestOutlook_OfEndedDomain(t *testing.T) {
	simulateSite(t, testOutlookOfEndedDomain)
}

func testOutlookOfEndedDomain(t *testing.T, s site) {
	s.reset(t, "domains shop.test OK; virtual team@shop.test carol, dave; guards team@shop.test REJECT")
	removal := parseEdits("domains shop.test; virtual team@shop.test")
	effects := s.outlookOf(t, removal, people.Intent{}).Effects
	i := slices.IndexFunc(effects, func(effect api.Effect) bool { return effect.Address == "team@shop.test" })
	if i < 0 || len(effects[i].Now.Gains) > 0 || len(effects[i].Now.Loses) != 2 {
		t.Errorf("the effects are %+v", effects)
	}
}

// TestDeparture_ByAliasDomain ensures that a departure is the same under each domain name of the person.
func TestDeparture_ByAliasDomain(t *testing.T) {
	departure := planCase{
		entries: "virtual @old.test @x.test; virtual team@x.test carol, dave",
		event:   people.Departure{Address: "carol@x.test", Outcome: people.Reject},
		edits:   "users carol@x.test; virtual team@x.test dave; transport carol@x.test error:5.1.1 User unknown",
	}
	byTwin := departure
	byTwin.event = people.Departure{Address: "carol@old.test", Outcome: people.Reject}
	checkPlans(t, map[string]planCase{"by the mailbox": departure, "by the alias domain": byTwin})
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
		"unknown names are accepted": {
			event:  people.DomainAlias{Domain: "old.test", Target: "x.test"},
			edits:  "virtual @old.test @x.test",
			report: "accept mail for every name in old.test",
		},
		"blind copies do not apply": {
			entries: "bcc carol@x.test dave@x.test",
			event:   people.DomainAlias{Domain: "old.test", Target: "x.test"},
			edits:   "virtual @old.test @x.test",
			report:  "Blind copies for addresses in x.test",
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
