package sources

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// promise matches the line in which adopt says that a site can do without its database.
var promise = regexp.MustCompile(`(?m)^without the (mysql|pgsql|LDAP) .*, mail to existing recipients is accepted$`)

// TestAdopt_NeverWorse migrates random sites. ADOPT_SEED chooses other ones. The invariants are:
//
//  1. Real SMTP sessions get the same replies and routes after the migration as before.
//  2. If adopt has said that mail to existing recipients is accepted without the database, it is. Otherwise such mail may be
//     deferred, but is never rejected or sent elsewhere.
func TestAdopt_NeverWorse(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("ADOPT_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	for number := range testkit.Size(3, 36) {
		kind := []string{"mysql", "pgsql", "ldap"}[number%3]
		layout := randomLayout(rand.New(rand.NewPCG(seed, uint64(number))), kind)
		t.Run(fmt.Sprint(number), func(t *testing.T) {
			t.Logf("seed %d: %+v", seed, layout)
			site := newDatabaseSite(t, layout)
			site.start()
			site.adoptAndCompare()
		})
	}
}

// randomLayout returns a site that works with plain Postfix.
func randomLayout(random *rand.Rand, kind string) siteLayout {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	layout := siteLayout{
		kind:       kind,
		transport:  overTCP,
		isChrooted: random.IntN(2) == 0,
		isProxied:  random.IntN(2) == 0,
		options:    pick("", "", "-o proxymap_service_name=otherproxy", "-o relay_recipient_maps=", "-o smtpd_reject_unlisted_sender=yes"),
	}
	if random.IntN(2) == 0 {
		layout.transport = overSocket
		if layout.isChrooted && !layout.isProxied {
			layout.transport = overJailSocket
		}
	}
	layout.settings = map[string]string{
		"mysql": pick("", "expansion_limit = 5", "charset = latin1", "option_group =", "require_result_set = no", "future_setting = 1"),
		"pgsql": pick("", "expansion_limit = 1", "encoding = LATIN1", "result_format = %s"),
		"ldap":  pick("", "chase_referrals = yes", "scope = one", "dereference = 3", "size_limit = 5", "timeout = 5"),
	}[kind]
	return layout
}

// adoptAndCompare migrates a site, checks the invariants of TestAdopt_NeverWorse, and returns what adopt has printed. It stops the server.
func (r *mailRelay) adoptAndCompare() string {
	r.t.Helper()
	known := []string{"ann@example.com", "bob@example.com", "info@example.com"}
	all := append([]string{"nobody@example.com", "ann@foreign.test"}, known...)
	knownBefore := r.fates(known...)
	before := r.fates(all...)
	if !slices.Contains(before, "info@example.com: ann@example.com") {
		r.t.Fatalf("the site does not work before the migration: %q", before)
	}

	out := r.adoptWithMirrors()
	testkit.Eventually(r.t, "the replies are as before", func() error { // A miss is deferred until the first sync of a source.
		if after := r.fates(all...); !slices.Equal(after, before) {
			return fmt.Errorf("got %q, want %q; adopt has said:\n%s", after, before, out)
		}
		return nil
	})

	r.server.Kill()
	for i, fate := range r.fates(known...) {
		mayBeDeferred := !promise.MatchString(out)
		isDeferred := strings.Contains(fate, ": 4")
		if fate != knownBefore[i] && !(mayBeDeferred && isDeferred) {
			r.t.Errorf("in the outage: got %q, want %q; adopt has said:\n%s", fate, knownBefore[i], out)
		}
	}
	return out
}

// TestAdopt_Obstacles ensures that adopt leaves alone what it would break, names the cause, and promises only what holds.
func TestAdopt_Obstacles(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, test := range map[string]struct {
		layout      siteLayout
		prepare     func(*mailRelay)
		want        string
		wantPromise bool
	}{
		"none": {
			layout:      siteLayout{kind: "mysql", transport: overTCP, isChrooted: true},
			want:        "sample messages were accepted",
			wantPromise: true,
		},
		"none with PostgreSQL": {
			layout:      siteLayout{kind: "pgsql", transport: overTCP, isChrooted: true},
			want:        "sample messages were accepted",
			wantPromise: true,
		},
		"none with LDAP": {
			layout:      siteLayout{kind: "ldap", transport: overTCP, isChrooted: true},
			want:        "sample messages were accepted",
			wantPromise: true,
		},
		"a socket in the jail": {
			layout: siteLayout{kind: "pgsql", transport: overJailSocket, isChrooted: true},
			prepare: func(r *mailRelay) {
				r.writeTable("boxes", "query = SELECT name FROM box WHERE name = '%u' AND zone = '%d'\ndomain = example.com")
			},
			want: "relay_recipient_maps: its server answers only in the chroot jail",
		},
		"another proxymap service": {
			layout: siteLayout{kind: "ldap", transport: overTCP, isProxied: true, options: "-o proxymap_service_name=otherproxy"},
			want:   "has its own proxymap service, otherproxy",
		},
		"referrals": {
			layout:      siteLayout{kind: "ldap", transport: overTCP, settings: "chase_referrals = yes"},
			want:        "aliases.cf: a source would not honour all its settings: chase_referrals",
			wantPromise: true,
		},
		"an unreadable table of domains": {
			layout: siteLayout{kind: "ldap", transport: overTCP},
			prepare: func(r *mailRelay) {
				path := r.Write("hosted", "example.com OK\n")
				kit.Must(r.t, os.Chmod(path, 0o600))
				r.writeTable("aliases", "query_filter = (description=%s)\nresult_attribute = mail\ndomain = texthash:"+path)
			},
			want: "which domain names",
		},
		"a socket that only Postfix may use": {
			layout: siteLayout{kind: "mysql", transport: overSocket, settings: "charset = latin1"},
			prepare: func(r *mailRelay) {
				r.Mkdir("socket", "postfix", 0o700)
			},
			want: "boxes.cf: it gets no fallback copy, because the agent cannot read its server",
		},
		"a query that writes": {
			layout: siteLayout{kind: "mysql", transport: overTCP},
			prepare: func(r *mailRelay) {
				r.sql.Exec("CREATE TABLE used (times INT)",
					"CREATE FUNCTION note_use(t TEXT) RETURNS TEXT BEGIN UPDATE used SET times = times + 1; RETURN t; END")
				r.writeTable("boxes", "query = SELECT note_use(name) FROM box WHERE name = '%u' AND zone = '%d'")
			},
			want: "its query writes to the database",
		},
		"a random result": {
			layout: siteLayout{kind: "mysql", transport: overTCP, mainCF: "recipient_canonical_maps = $tables/random.cf"},
			prepare: func(r *mailRelay) {
				r.sql.Exec("INSERT INTO box VALUES ('team', 'example.com')", "CREATE TABLE duty (address varchar(99), target varchar(99))",
					"INSERT INTO duty SELECT 'team@example.com', CONCAT('n', seq, '@example.net') FROM "+mariaDBSequence(100))
				r.writeTable("random", "query = SELECT target FROM duty WHERE address = '%s' ORDER BY RAND() LIMIT 1")
			},
			want: "random.cf (its fallback copy",
		},
		"mydestination": {
			layout:  siteLayout{kind: "ldap", transport: overTCP, mainCF: "mydestination = $tables/local.cf"},
			prepare: func(r *mailRelay) { r.writeTable("local", "query_filter = (l=%s)\nresult_attribute = l") },
			want:    "write proxy:ldap:",
		},
	} {
		t.Run(name, func(t *testing.T) {
			site := newDatabaseSite(t, test.layout)
			if test.prepare != nil {
				test.prepare(site)
			}
			site.start()
			out := site.adoptAndCompare()
			if !strings.Contains(out, test.want) || promise.MatchString(out) != test.wantPromise {
				t.Errorf("want %q, and a promise: %v; adopt has said:\n%s", test.want, test.wantPromise, out)
			}
		})
	}
}

// TestAdopt_ServerDown ensures that a server which is down does not stop a migration, and that mail flows again when it is back.
func TestAdopt_ServerDown(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for want, layout := range map[string]siteLayout{
		"cannot answer yet":                        {kind: "ldap", transport: overTCP},
		"cannot be tested outside the chroot jail": {kind: "ldap", transport: overJailSocket, isChrooted: true},
	} {
		site := newDatabaseSite(t, layout)
		site.start()
		site.server.Kill()
		if out := site.adoptWithMirrors(); !strings.Contains(out, want) || promise.MatchString(out) {
			t.Errorf("want %q and no promise; adopt has said:\n%s", want, out)
		}
		site.server.Start()
		testkit.Eventually(t, "mail flows", func() error {
			if fate := site.fateOf(site.SMTP, "info@example.com"); fate != "ann@example.com" {
				return errors.New(fate)
			}
			return nil
		})
	}
}

// TestAdopt_StatusFollows ensures that a source survives a server's limit on rows, and that status names one with an uncertain setting.
func TestAdopt_StatusFollows(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newDatabaseSite(t, siteLayout{kind: "mysql", transport: overTCP, isProxied: true})
	site.sql.Exec("INSERT INTO alias SELECT CONCAT('a', seq, '@example.com'), 'bob@example.com' FROM " + mariaDBSequence(9))
	site.server.Kill()
	site.server.Args = append(site.server.Args, "--init-connect=SET sql_select_limit = 10")
	site.server.Start()
	site.start()
	site.adoptWithMirrors()

	// The server's limit on rows must not truncate the source.
	site.sql.Exec("INSERT INTO alias VALUES ('last@example.com', 'bob@example.com')")
	site.Agent.Must("", "source", "sync", "aliases")
	clitest.Has(t, site.Agent.Must("", "get", "aliases", "last@example.com"), "bob@example.com")

	// A stored source may come from a file with settings that postraft does not honour.
	path := filepath.Join(site.Config(), "aliases.cf.postraft")
	kit.Must(t, os.WriteFile(path, append(clitest.ReadFile(t, path), "charset = latin1\n"...), 0o640))
	site.Agent.AwaitStatus("it names the source", func(status api.Status) error {
		if text := strings.Join(status.Warnings, "\n"); !strings.Contains(text, "charset is latin1") {
			return errors.New(text)
		}
		return nil
	})
}

// TestAdopt_CopyTooLarge ensures that adopt finds out before it changes Postfix that a fallback copy does not fit into the agent's memory.
func TestAdopt_CopyTooLarge(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	site := newDatabaseSite(t, siteLayout{kind: "mysql", transport: overTCP})
	site.sql.Exec("CREATE INDEX by_name ON box (name)",
		"INSERT INTO box SELECT CONCAT('user', seq), 'example.com' FROM "+mariaDBSequence(300000))
	site.start("--max-memory", "48M")

	out := site.adoptWithMirrors()
	clitest.Has(t, out, "boxes.cf: it gets no fallback copy, because that does not fit into the agent's memory", "raise max_memory",
		"but the sample may lack the mail")
	if promise.MatchString(out) {
		t.Errorf("want no promise; adopt has said:\n%s", out)
	}
	mainCF := string(clitest.ReadFile(t, filepath.Join(site.Config(), "main.cf")))
	clitest.Has(t, mainCF, "relay_recipient_maps = mysql:", "virtual_alias_maps = proxy:raft:aliases")
	if fate := site.fateOf(site.SMTP, "user7@example.com"); fate != "user7@example.com" {
		t.Errorf("the mail for a mailbox gets %s", fate)
	}
}
