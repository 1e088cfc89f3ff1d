package people_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/people"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	relaysite "postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// mainCF describes an untidy site. {dir} has the tables outside postraft.
const mainCF = `compatibility_level = 3.6
myhostname = mx.test
myorigin = x.test
mydestination = mx.test, localhost
recipient_delimiter = +-
alias_maps = inline:{admin=carol@x.test}, hash:{dir}/local
local_recipient_maps = unix:passwd.byname $alias_maps
relay_domains = x.test
virtual_alias_domains = old.test, proxy:raft:domains
virtual_mailbox_domains = open.test
virtual_transport = smtp:[inside]
virtual_alias_maps = proxy:raft:virtual, texthash:{dir}/aliases
relay_recipient_maps = proxy:raft:users, texthash:{dir}/users, $virtual_alias_maps
recipient_bcc_maps = proxy:raft:bcc
transport_maps = proxy:raft:transport
sender_canonical_maps = proxy:raft:canonical
smtpd_sender_login_maps = proxy:raft:logins
smtpd_sender_restrictions = check_sender_access proxy:raft:senders, check_sender_access proxy:raft:partners
smtpd_recipient_restrictions = check_recipient_access proxy:raft:guards, check_recipient_access inline:{fixed@old.test=REJECT}
`

type noSources struct{ service.Sources }

func (noSources) SourceOf(string) (api.SourceState, bool) { return api.SourceState{}, false }

// A site is one relay with mainCF.
type site struct {
	*service.Service
	relays *relaysite.Site
}

func (s site) desk(caller auth.Caller) *helpdesk.Desk {
	return helpdesk.New(s.Session(caller), s.relays)
}

// outlookOf returns the outlook of some edits, which an operator makes with an intent.
func (s site) outlookOf(t *testing.T, edits []tables.Edit, intent people.Intent) people.Outlook {
	t.Helper()
	desk := s.desk(auth.Operator())
	result, err := desk.Batch(t.Context(), edits, service.WriteOptions{DryRun: true, SkipEffects: true})
	if err != nil {
		t.Fatal(err)
	}
	return desk.Outlook(t.Context(), result, intent)
}

// preview returns the outlook and the report of an event.
func (s site) preview(t *testing.T, caller auth.Caller, event people.Event) (people.Outlook, api.PersonReport, error) {
	desk := s.desk(caller)
	result, err := desk.ChangePerson(t.Context(), event, service.WriteOptions{DryRun: true})
	if err != nil {
		return people.Outlook{}, api.PersonReport{}, err
	}
	return desk.Outlook(t.Context(), result.Result, result.Intent), result.Report, nil
}

// startOfRun is the time at which each simulation begins.
var startOfRun = time.Now()

// sharedHost returns the Postfix of all sites. No test changes it, and together they need far fewer runs of postmap(1).
var sharedHost = sync.OnceValues(func() (*mta.Host, error) {
	if err := os.Chmod(postfixDir, 0o755); err != nil {
		return nil, err
	}
	files := map[string]string{
		"main.cf":   strings.ReplaceAll(mainCF, "{dir}", postfixDir),
		"master.cf": hosttest.SiteMasterCF + "local unix - n n - - local\n",
		"aliases":   "dd@x.test dave@x.test\nfiled@x.test dave, erin\nbare ida, erin\n",
		"users":     "boss@x.test OK\nhugo-ann@x.test OK\n",
		"members":   "gina@x.test\nerin@x.test\n",
		"local":     "crew: fred, erin\nvoid: /dev/null\nguild: :include:" + postfixDir + "/members\n",
	}
	// Postfix waits for a file that has just been written, and the answers of such a table are not remembered.
	old := startOfRun.Add(-time.Hour)
	for name, text := range files {
		path := filepath.Join(postfixDir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return nil, err
		}
		// An included file must be readable by all, whatever the umask.
		if err := errors.Join(os.Chmod(path, 0o644), os.Chtimes(path, old, old)); err != nil {
			return nil, err
		}
	}
	if said, err := postcmd.RunPostfix(context.Background(), postfixDir, "postalias", nil, nil, "hash:"+postfixDir+"/local"); err != nil {
		return nil, postcmd.CommandError("postalias", said, err)
	}
	if err := os.Chtimes(filepath.Join(postfixDir, "local.db"), old, old); err != nil {
		return nil, err
	}

	// The first scan creates the host's lock. That is a channel, which simulations can share only if none of them has created it.
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: postfixDir})
	return host, host.Renew(context.Background())
})

// simulateSite runs a parallel test with a new site, on the simulated clock. That clock stands still while postmap(1) runs. So the help
// desk's time limits do not expire on a slow machine, and neither do the answers that the host remembers.
func simulateSite(t *testing.T, test func(*testing.T, site)) {
	t.Parallel()
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	host, err := sharedHost()
	if err != nil {
		t.Fatal(err)
	}
	testkit.Simulate(t, func(t *testing.T) {
		// The simulated clock starts in the year 2000, when /etc/passwd would seem too new for the host to remember its accounts.
		time.Sleep(time.Until(startOfRun))
		test(t, newSite(t, host))
	})
}

func newSite(t *testing.T, host *mta.Host) site {
	node := opstest.NewNode(t, nil).Node
	relays := relaysite.New(relaysite.Config{Node: node, Postfix: host})
	advisers := []service.NewAdviser{helpdesk.AdviseOnEffects(relays)}
	return site{Service: service.New(service.Config{Node: node, Sources: noSources{}, Relays: relays, Advisers: advisers}), relays: relays}
}

// reset leaves the mailboxes of carol, dave and erin, and the given entries; see parseEdits.
func (s site) reset(t testing.TB, entries string) {
	for _, table := range []string{"virtual", "users", "bcc", "transport", "logins", "senders", "canonical", "partners", "guards", "domains"} {
		opstest.Import(t, s.Node(), table, opstest.Pairs())
		var temporary []tables.Edit
		stored, _ := s.Node().FSM().State().Table(table)
		for key := range stored.TemporaryItems() {
			temporary = append(temporary, tables.Edit{Table: table, Key: slices.Clone(key)})
		}
		opstest.Execute(t, s.Node(), &tables.EditEntries{Edits: temporary})
	}
	edits := parseEdits("users carol@x.test OK; users dave@x.test OK; users erin@x.test OK;" + entries)
	opstest.Execute(t, s.Node(), &tables.EditEntries{Edits: edits})
}

// parseEdits reads "TABLE KEY VALUE; ...". A value that starts with ~ is temporary, and a missing one is a deletion.
func parseEdits(text string) []tables.Edit {
	var edits []tables.Edit
	for line := range strings.SplitSeq(text, ";") {
		words := strings.Fields(line)
		if len(words) == 0 {
			continue
		}
		edit := tables.Edit{Table: words[0], Key: []byte(words[1])}
		value, isTemporary := strings.CutPrefix(strings.Join(words[2:], " "), "~")
		if value != "" {
			edit.Value = []byte(value)
		}
		if isTemporary {
			edit.Expires = nextWeek()
		}
		edits = append(edits, edit)
	}
	return edits
}

func nextWeek() time.Time {
	return time.Now().AddDate(0, 0, 7)
}

func describeEdits(edits []tables.Edit) []string {
	var lines []string
	for _, edit := range edits {
		lines = append(lines, fmt.Sprintf("%s %s %s (permanent: %v)", edit.Table, edit.Key, edit.Value, edit.Expires.IsZero()))
	}
	slices.Sort(lines)
	return lines
}

// A planCase is an event on a site with some entries. It expects exactly some edits, or else an error of a kind.
type planCase struct {
	entries string
	domains []string // of the token
	tables  []string // of the token
	event   people.Event

	edits   string
	report  string // is part of the printed report
	refusal api.Kind
}

func checkPlans(t *testing.T, cases map[string]planCase) {
	simulateSite(t, func(t *testing.T, s site) {
		s.checkPlans(t, cases)
	})
}

func (s site) checkPlans(t *testing.T, cases map[string]planCase) {
	for name, c := range cases {
		s.reset(t, c.entries)
		session := s.desk(auth.Holder(api.Token{Name: "desk", Write: true, Domains: c.domains, Tables: c.tables}))
		var plan people.Plan
		err := session.WithPeople(t.Context(), func(directory *people.Directory) error {
			var err error
			plan, err = c.event.Plan(directory)
			return err
		})
		if (err != nil || c.edits == "") && !api.HasKind(err, c.refusal) {
			t.Errorf("%s: the error is %v, want the kind %v", name, err, c.refusal)
		}
		if got, want := describeEdits(plan.Edits), describeEdits(parseEdits(c.edits)); !slices.Equal(got, want) {
			t.Errorf("%s: the edits are\n%q, want\n%q", name, got, want)
		}
		if got := fmt.Sprintf("%+v Doubts:%v", plan.PersonReport, plan.Doubts); !strings.Contains(got, c.report) {
			t.Errorf("%s: the report %s lacks %q", name, got, c.report)
		}
	}
}
