package forecast_test

import (
	"iter"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"postraft/dict/fallback"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/forecast"
	"postraft/ops/staleness/stalerule"
)

// The site of these tests. Each case overrides some parameters.
const (
	baseMainCF = `compatibility_level = 3.6
myhostname = mx.example.com
mydestination =
alias_maps =
mynetworks = 127.0.0.0/8
virtual_alias_maps = proxy:raft:aliases
virtual_mailbox_domains = box.test
virtual_mailbox_maps = proxy:raft:boxes
virtual_transport = lmtp:inet:store.example.com
`
	masterCF = `smtp inet n - n - - smtpd
submission inet n - n - - smtpd -o smtpd_sasl_auth_enable=yes -o smtpd_reject_unlisted_recipient=no
  -o smtpd_relay_restrictions=permit_sasl_authenticated,reject
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
error unix - - n - - error
discard unix - - n - - discard
local unix - n n - - local
virtual unix - n n - - virtual -o virtual_mailbox_maps=hash:/boxes
lmtp unix - - n - - lmtp
smtp unix - - n - - smtp
`
)

// tables has the entries of each raft table.
type tables map[string]map[string]string

func (t tables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	text, found := t[table][string(key)]
	return []byte(text), found, nil
}

func (t tables) Entries(table string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(t[table])) {
			if !yield([]byte(key), []byte(t[table][key])) {
				return
			}
		}
	}
}

// separator matches the semicolon between two settings of a case, and the start of the second.
var separator = regexp.MustCompile(`; (\w+ =)`)

func forecastFor(t *testing.T, settings string) forecast.Forecast {
	return forecastWithServices(t, settings, masterCF)
}

func forecastWithServices(t *testing.T, settings, services string) forecast.Forecast {
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, baseMainCF+separator.ReplaceAllString(settings, "\n$1")+"\n", services))
	if err != nil {
		t.Fatal(err)
	}
	setup := mta.Setup{Config: loaded.Config, Mirrors: map[string]string{"hash:/boxes": "boxes", "hash:/names": "names"}}
	content := tables{
		"aliases": {"alias.test": "x", "info@alias.test": "ann@box.test"},
		"boxes":   {"ann@box.test": "x"},
		"routes":  {"ann@box.test": "lmtp:inet:store.example.com"},
		"closed":  {"box.test": "error:no such user"},
		"self":    {"box.test": "smtp:[mx.example.com]"},
		"valid":   {"ann@box.test": "OK"},
		"guarded": {"ann@box.test": "OK", "box.test": "REJECT"},
	}
	instance := stalerule.Instance{Setup: setup, ReadFile: os.ReadFile}
	plan := stalerule.Derive(instance)
	plan.AddFallbacks(instance, fallback.Copies{"mysql:/copied.cf": {RaftTable: "copy"}})
	return forecast.Make(setup, plan, content)
}

// TestMake ensures that a forecast has no gap where the rule defers a new recipient on each way in, and otherwise one that says what
// happens and what to do.
func TestMake(t *testing.T) {
	const (
		accessOf      = "smtpd_recipient_restrictions = check_recipient_access proxy:raft:"
		mirroredBoxes = "virtual_transport = virtual; virtual_mailbox_base = /mail; virtual_uid_maps = static:500; virtual_gid_maps = static:500"
		noBoxes       = "virtual_mailbox_maps =; "
	)
	for _, test := range []struct {
		settings  string
		deferring string   // a table whose staleness defers a recipient
		gaps      []string // a part of each, with "minor: " before it if it is one
	}{
		{deferring: "aliases"},
		{settings: "virtual_mailbox_maps = hash:/lists proxy:raft:boxes; transport_maps = proxy:raft:self hash:/lists", deferring: "boxes"},
		{settings: "virtual_alias_domains = proxy:mysql:/copied.cf", deferring: "aliases"},
		{
			settings: "mydestination = localhost; local_recipient_maps = proxy:raft:users; " + accessOf + "valid, reject_non_fqdn_recipient",
			gaps:     []string{"minor: from sendmail(1)"},
		},
		{settings: "virtual_transport = error; transport_maps = proxy:raft:routes", deferring: "routes"},
		{
			settings:  "transport_maps = proxy:raft:routes proxy:raft:closed",
			deferring: "aliases",
			gaps:      []string{"while table routes is stale, mail from smtp/inet for"},
		},
		{settings: accessOf + "valid, reject", deferring: "valid"},
		{settings: accessOf + "guarded", deferring: "guarded"},
		{settings: "smtpd_recipient_restrictions = reject_unverified_recipient; unverified_recipient_reject_code = 550", deferring: "aliases"},
		{
			settings: "virtual_mailbox_maps = ldap:/users proxy:raft:boxes",
			gaps: []string{
				"probably refused by the next server; to defer it, set smtpd_reject_unlisted_recipient = yes",
				"minor: to defer it, replace ldap:/users in virtual_mailbox_maps",
			},
		},
		{
			settings: "mydestination = local.test; local_recipient_maps = proxy:raft:users",
			gaps:     []string{"is accepted, and then bounces; to defer it, set smtpd_reject_unlisted_recipient = yes", "minor: from sendmail(1)"},
		},
		{
			settings: "mydestination = local.test; virtual_alias_maps =; alias_maps = hash:/names; local_recipient_maps = proxy:raft:names; " +
				"mynetworks = 192.0.2.0/24; smtpd_reject_unlisted_recipient = no; smtpd_client_restrictions = permit_mynetworks reject",
			gaps: []string{"while table names is stale, mail from smtp/inet for", "minor: while table names is stale, mail from sendmail(1)"},
		},
		{settings: mirroredBoxes, gaps: []string{"then bounces", "minor: while table boxes is stale, mail from sendmail(1)"}},
		{settings: mirroredBoxes + "; virtual_delivery_status_filter = " + lagfilter.ForMailboxTable("boxes"), deferring: "boxes"},
		{
			settings: noBoxes + "virtual_transport = error; transport_maps = proxy:raft:routes",
			gaps:     []string{"is still rejected; to defer it, list the valid recipients in virtual_mailbox_maps", "then bounces"},
		},
		{
			settings: accessOf + "valid, permit_mynetworks, reject",
			gaps:     []string{"in virtual_alias_domains of", "use table valid only in"},
		},
		{
			settings: noBoxes + "smtpd_recipient_restrictions = reject_unverified_recipient; unverified_recipient_reject_code = 550",
			gaps:     []string{"rejected by address verification; to defer it, set unverified_recipient_reject_code = 450", "minor: next server"},
		},
	} {
		made := forecastFor(t, test.settings)
		if test.deferring != "" && !slices.Contains(made.Deferring, test.deferring) {
			t.Errorf("%s: only %v defer", test.settings, made.Deferring)
		}
		if gaps := gapsForRecipients(made); !matchGaps(gaps, test.gaps) {
			t.Errorf("%s:\ngot the gaps %+v\nwant %q", test.settings, gaps, test.gaps)
		}
	}
}

// TestMake_NewDomain ensures that a forecast names the restrictions that reject a new domain, and always the mail of the relay's own users.
func TestMake_NewDomain(t *testing.T) {
	const ownUsers = "minor: loops back to myself"
	for settings, want := range map[string][]string{
		"": {ownUsers},
		"smtpd_relay_restrictions = reject_unauth_destination":                            {ownUsers, "smtpd_relay_restrictions of"},
		"smtpd_relay_restrictions = proxy:raft:postraft.defer, reject_unauth_destination": {ownUsers},
		"smtpd_relay_restrictions = reject_unauth_destination; virtual_alias_domains =":   nil,
	} {
		if gaps := forecastFor(t, settings).Gaps; !matchGaps(gaps, want) {
			t.Errorf("%s:\ngot the gaps %+v\nwant %q", settings, gaps, want)
		}
	}
}

// TestMake_NewDomainInOption ensures that the operator is sent to master.cf if the list that rejects a new domain is there.
func TestMake_NewDomainInOption(t *testing.T) {
	made := forecastWithServices(t, "", masterCF+"2525 inet n - n - - smtpd -o smtpd_relay_restrictions=reject_unauth_destination\n")
	const want = "is stale, 2525/inet/smtpd_relay_restrictions of"
	if !slices.ContainsFunc(made.Gaps, func(gap forecast.Gap) bool { return strings.Contains(gap.Text, want) }) {
		t.Errorf("no gap has %q: %+v", want, made.Gaps)
	}
}

// TestMake_SettingInEffect ensures that a service which already rejects unlisted recipients is not advised to do so.
func TestMake_SettingInEffect(t *testing.T) {
	const site = "mydestination = local.test; virtual_alias_maps =; alias_maps = hash:/names; transport_maps = proxy:raft:routes; " +
		"local_recipient_maps = proxy:raft:names proxy:raft:users; "
	for value, wantAdvice := range map[string]bool{"yes": false, "YES": false, "no": true} {
		gaps := forecastFor(t, site+"smtpd_reject_unlisted_recipient = "+value).Gaps
		hasAdvice := slices.ContainsFunc(gaps, func(gap forecast.Gap) bool {
			return strings.Contains(gap.Text, "smtp/inet") && strings.Contains(gap.Text, "set smtpd_reject_unlisted_recipient")
		})
		if hasAdvice != wantAdvice {
			t.Errorf("with %s, the gaps are %+v", value, gaps)
		}
	}
}

// gapsForRecipients returns the gaps of a forecast without those for a new domain, which TestMake_NewDomain checks.
func gapsForRecipients(made forecast.Forecast) []forecast.Gap {
	return slices.DeleteFunc(made.Gaps, func(gap forecast.Gap) bool { return strings.Contains(gap.Text, "a new domain") })
}

func matchGaps(gaps []forecast.Gap, parts []string) bool {
	return slices.EqualFunc(gaps, parts, func(gap forecast.Gap, part string) bool {
		part, isMinor := strings.CutPrefix(part, "minor: ")
		return gap.IsMinor == isMinor && strings.Contains(gap.Text, part)
	})
}
