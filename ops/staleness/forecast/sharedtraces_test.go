package forecast_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/lagfilter"
	"postraft/ops/relays/mta"
	"postraft/ops/staleness/forecast"
	"postraft/ops/staleness/stalerule"
)

func planFor(t *testing.T, settings string) (mta.Setup, *stalerule.Plan) {
	t.Helper()
	loaded, err := mta.LoadOffline(t.Context(), hosttest.PostfixConfig(t, baseMainCF+settings+"\n", masterCF))
	if err != nil {
		t.Fatal(err)
	}
	setup := mta.Setup{Config: loaded.Config, Mirrors: map[string]string{"hash:/boxes": "b1", "hash:/names": "n1", "hash:/more": "n2"}}
	readSource := func(table string) (string, []byte, error) { return table, []byte("listed.test x\n"), nil }
	return setup, stalerule.Derive(stalerule.Instance{Setup: setup, ReadFile: os.ReadFile, ReadSource: readSource})
}

// numbered returns a list of words, with the numbers from 0 to count-1 in a format.
func numbered(format string, count int) string {
	var words []string
	for i := range count {
		words = append(words, fmt.Sprintf(format, i))
	}
	return strings.Join(words, " ")
}

// A siteMaker draws a site with several tables in each parameter.
type siteMaker struct {
	*rand.Rand
}

func (m siteMaker) pick(choices ...string) string {
	return choices[m.IntN(len(choices))]
}

// list returns up to five tables whose names start with a prefix. Some have a stranger between them.
func (m siteMaker) list(restriction, prefix string, strangers ...string) string {
	var words []string
	for i := range m.IntN(6) {
		words = append(words, fmt.Sprintf("%s proxy:raft:%s%d", restriction, prefix, i))
		if m.IntN(5) == 0 {
			words = append(words, m.pick(strangers...))
		}
	}
	return strings.Join(words, " ")
}

func (m siteMaker) settings() string {
	return strings.Join([]string{
		"virtual_alias_maps = " + m.list("", "a", "hash:/local", "proxy:raft:b1", "proxy:raft:a0", "unionmap:{proxy:raft:a6 proxy:raft:a7}"),
		"virtual_mailbox_maps = " + m.list("", "b", "ldap:/users", "proxy:raft:a2", "pipemap:{proxy:raft:b6 proxy:raft:b7}"),
		"transport_maps = " + m.list("", "t", "hash:/routes", "proxy:raft:b2"),
		"smtpd_recipient_restrictions = " + m.list("check_recipient_access", "r", "permit_mynetworks", "reject", "reject_unlisted_recipient") +
			m.pick("", "", " reject", " reject_unverified_recipient"),
		"unverified_recipient_reject_code = " + m.pick("450", "550"),
		"virtual_transport = " + m.pick("lmtp:inet:store.example.com", "virtual", "error"),
		"virtual_delivery_status_filter = " + m.pick("", lagfilter.ForMailboxTable("b1")),
		"mydestination = " + m.pick("", "local.test"),
		"alias_maps = " + m.pick("", "hash:/names hash:/more"),
		"local_recipient_maps = " + m.pick("", "proxy:raft:n0 proxy:raft:n1 proxy:raft:n2"),
	}, "\n")
}

func (m siteMaker) content() tables {
	entries := map[string][]string{
		"a": {"alias.test x", "root ann@box.test", "@box.test ann@box.test", "postraftnewrecipient@alias.test gone@box.test"},
		"b": {"ann@box.test x", "@box.test x", "postraftnewrecipient@box.test x"},
		"t": {"box.test error:closed", "box.test smtp:[mx.example.com]", "postraftnewrecipient@box.test error:gone"},
		"r": {"box.test REJECT", "box.test DUNNO", "alias.test OK", "postraftnewrecipient@ REJECT"},
	}
	content := tables{}
	for _, prefix := range []string{"a", "b", "t", "r"} {
		for i := range 8 {
			if m.IntN(4) == 0 {
				key, value, _ := strings.Cut(m.pick(entries[prefix]...), " ")
				content[fmt.Sprint(prefix, i)] = map[string]string{key: value}
			}
		}
	}
	return content
}

// TestMake_EqualsTableByTable ensures that sharing traces between tables changes no forecast.
func TestMake_EqualsTableByTable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testkit.Size(15, 150)) {
		maker := siteMaker{Rand: rand.New(rand.NewPCG(seed, 0))}
		settings := maker.settings()
		setup, plan := planFor(t, settings)
		for range 6 {
			content := maker.content()
			got := forecast.Make(setup, plan, content)
			want := forecast.MakeTableByTable(setup, plan, content)
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("seed %d:\n%s\n%v\n got %+v\nwant %+v", seed, settings, content, got, want)
			}
		}
	}
}

// countedTables counts the lookups in some tables.
type countedTables struct {
	tables
	lookups int
}

func (c *countedTables) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	c.lookups++
	return c.tables.Lookup(table, key)
}

// TestMake_GrowsLinearly ensures that four times as many tables do not cost much more than four times as many lookups.
func TestMake_GrowsLinearly(t *testing.T) {
	t.Parallel()
	const table = "proxy:raft:t%d"
	for name, site := range map[string]struct{ settings, word string }{
		"aliases":                   {settings: "virtual_alias_domains = alias.test\nvirtual_alias_maps = %s", word: table},
		"aliases that list domains": {settings: "virtual_alias_maps = %s", word: table},
		"unionmap":                  {settings: "virtual_alias_domains = alias.test\nvirtual_alias_maps = unionmap:{%s}", word: table},
		"mailboxes":                 {settings: "virtual_mailbox_maps = %s", word: table},
		"mailboxes and a transport": {settings: "virtual_transport = error\ntransport_maps = proxy:raft:r\nvirtual_mailbox_maps = %s", word: table},
		"access lists":              {settings: "smtpd_recipient_restrictions = %s reject", word: "check_recipient_access " + table},
	} {
		lookupsWith := func(count int) int {
			setup, plan := planFor(t, fmt.Sprintf(site.settings, numbered(site.word, count)))
			counted := &countedTables{tables: tables{}}
			for i := range count {
				counted.tables[fmt.Sprint("t", i)] = map[string]string{"root": "ann@box.test"}
			}
			forecast.Make(setup, plan, counted)
			return counted.lookups
		}
		few := lookupsWith(20)
		many := lookupsWith(80)
		if few == 0 || many > 6*few {
			t.Errorf("%s: 20 tables take %d lookups, and 80 take %d", name, few, many)
		}
	}
}
