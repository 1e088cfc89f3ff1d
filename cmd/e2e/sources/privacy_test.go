package sources

// The database belongs to somebody else. These tests put marked values where postraft has no business, and look for them everywhere.

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest/servertest"
)

// mark is a part of each value that must stay in the database.
const mark = "xmarked"

// markSQL adds private columns to each table, a private table, and secrets that the queries name.
func markSQL(s hostingSQL) {
	for _, table := range hostingTables() {
		s.Exec(fmt.Sprintf("ALTER TABLE %s ADD email_other VARCHAR(99) DEFAULT 'ann.%[2]s@%[2]s.example', "+
			"ADD iban VARCHAR(99) DEFAULT 'de89%[2]s', ADD relay_pass VARCHAR(99) DEFAULT 'pass.%[2]s'", table, mark))
	}
	s.Exec("CREATE TABLE customer (name VARCHAR(99), address VARCHAR(99))",
		fmt.Sprintf("INSERT INTO customer VALUES ('%[1]s.example', 'bob@%[1]s.example')", mark),
		"INSERT INTO setting (name, value) VALUES ('smtp_password', '"+mark+"')",
		"UPDATE person SET nicknames = 'key."+mark+"'") // The table of passwords returns this column.
}

// markDirectory adds private attributes and a password to each user, and a private entry beside the search base.
func markDirectory(d *hostingDirectory, users []hostedUser) {
	private := directoryEntry{
		"mail":         {"ann." + mark + "@" + mark + ".example"},
		"carLicense":   {"de89" + mark},
		"userPassword": {"pass." + mark},
		"title":        {"key." + mark}, // The table of passwords returns this attribute.
	}
	for _, user := range users {
		kit.Must(d.T, d.replace(userDN(user.id), private))
	}
	d.add("cn=bob@"+mark+".example,"+directorySuffix, directoryEntry{"objectClass": {"device"}})
}

// markAndLog marks the private values of a server, and restarts it with a log of all requests. It returns the path of that log.
func markAndLog(hosted hostingServer, users []hostedUser) string {
	const name = "requests.log"
	var s *servertest.Server
	switch hosted := hosted.(type) {
	case hostingMariaDB:
		markSQL(hosted.hostingSQL)
		s = hosted.Server
		s.Args = append(s.Args, "--general-log", "--general-log-file="+filepath.Join(s.Dir, name))
	case hostingPostgreSQL:
		markSQL(hosted.hostingSQL)
		s = hosted.Server
		s.Args = append(s.Args, "--log_statement=all", "--logging_collector=on", "--log_directory="+s.Dir, "--log_filename="+name)
	case *hostingDirectory:
		markDirectory(hosted, users)
		s = hosted.Server
		config := filepath.Join(s.Dir, "slapd.conf")
		kit.Must(s.T, os.WriteFile(config, fmt.Appendf(nil, "logfile %s\n%s", filepath.Join(s.Dir, name), kit.ReadText(s.T, config)), 0o644))
		s.Args = append(s.Args, "-d", "stats")
	}
	hosted.stop()
	hosted.Start()
	return filepath.Join(s.Dir, name)
}

// privacyQueries returns the query for each parameter of main.cf. They cover a source, copies that infer answers, one that
// cannot, and one of passwords.
func privacyQueries(kind string) map[string]string {
	if kind == "ldap" {
		return map[string]string{
			"relay_domains":           "query_filter = (o=%s)\nresult_attribute = o",
			"recipient_bcc_maps":      "query_filter = (&(objectClass=device)(cn=%s))\nresult_attribute = l",
			"relay_recipient_maps":    "query_filter = (&(uid=%u)(ou=%d)(userPassword=*))\nresult_attribute = street",
			"virtual_alias_maps":      "query_filter = (&(objectClass=device)(cn=%u*))\nresult_attribute = l",
			"smtp_sasl_password_maps": "query_filter = (|(cn=%s)(uid=%u))\nresult_attribute = title, userPassword",
		}
	}
	return map[string]string{
		"relay_domains":      "SELECT name FROM zone WHERE name = '%s'",
		"recipient_bcc_maps": "SELECT target FROM forward WHERE address = '%s'",
		"relay_recipient_maps": "SELECT 1 FROM person, setting WHERE login = '%u' AND domain = '%d' AND person.relay_pass <> '' " +
			"AND setting.name = 'open' AND value = '1' LIMIT 1",
		"virtual_alias_maps":      "SELECT MIN(target) FROM forward WHERE address LIKE '%s'",
		"smtp_sasl_password_maps": "SELECT MIN(CONCAT(nicknames, ':', relay_pass)) FROM person WHERE address = '%s'",
	}
}

// TestPrivacy_MarkedValues ensures that no value of a column that no query names, and no password, reaches the server's log, the agent's
// files, a snapshot or any output.
func TestPrivacy_MarkedValues(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, kind := range hostingKinds() {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			data := newFixedHosting()
			server := startSiteDatabase(t, kind, data.hosting)
			serverLog := markAndLog(server, data.users)

			dir := kit.ShortDir(t)
			settings := "smtp_sasl_auth_enable = yes\n"
			for parameter, query := range privacyQueries(kind) {
				file := filepath.Join(dir, parameter+".cf")
				kit.WriteSettled(t, file, server.fileFor(siteAccount(), query))
				settings += parameter + " = proxy:" + kind + ":" + file + "\n"
			}
			relay := startHostingRelay(t, settings)
			agent := startAgentsFor(t, 1, []*mailRelay{relay}, "--log-level", "debug")[0]

			texts := map[string]string{"adopt": relay.Adopt("--verbose")}
			status, err := agent.Status()
			kit.Must(t, err)
			if len(status.Tables) != len(privacyQueries(kind)) {
				t.Fatalf("some table has neither a source nor a copy:\n%s", texts["adopt"])
			}
			for _, state := range status.Fallbacks {
				texts["the sync of "+state.Table] = syncOnce(t, agent, state.Copy)
				texts["the copy of "+state.Table] = agent.Must("", "list", state.Copy)
			}
			texts["status"], _ = agent.Command("", "status", "--verbose")
			texts["status as JSON"], _ = agent.Command("", "status", "--json")
			agent.Must("", "snapshot", "save", agent.Path("saved.snapshot"))
			agent.End(syscall.SIGTERM)
			server.stop()
			texts["the agent's log"] = agent.Out.String()
			texts["the mail log"] = relay.Log()
			texts["the server's log"] = string(clitest.ReadFile(t, serverLog))
			addFiles(t, texts, agent.Dir)

			// These show that the search can find a value at all.
			for _, place := range []string{"the server's log", agent.Path("saved.snapshot")} {
				if !strings.Contains(texts[place], data.domains[0].name) {
					t.Errorf("%s lacks the domain %s", place, data.domains[0].name)
				}
			}
			for place, text := range texts {
				if at := strings.Index(text, mark); at >= 0 {
					t.Errorf("%s has a private value: %q", place, text[max(at-100, 0):at+len(mark)])
				}
			}
		})
	}
}

// addFiles adds the content of each file below a directory, by its path.
func addFiles(t *testing.T, texts map[string]string, dir string) {
	kit.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			texts[path] = string(clitest.ReadFile(t, path))
		}
		return err
	}))
}

// TestFallback_UnreadableAttributes ensures that a copy notices the end of an account's lock, and that it renews its answers if they depend
// on an attribute that it cannot read.
func TestFallback_UnreadableAttributes(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	data := newFixedHosting()
	user := data.someASCIIUser()
	d := startSiteDatabase(t, "ldap", data.hosting).(*hostingDirectory)
	d.stop()
	config := filepath.Join(d.Dir, "slapd.conf")
	restricted := strings.Replace(string(clitest.ReadFile(t, config)), "access to *", "access to attrs=st by users search\naccess to *", 1)
	kit.Must(t, os.WriteFile(config, []byte(restricted), 0o644))
	d.Start()

	site := newSite(t)
	tableWith := func(name, condition string) string {
		settings := d.fileFor(siteAccount(), "query_filter = (&(street=%s)"+condition+")\nresult_attribute = uid")
		return "ldap:" + writeSettled(t, filepath.Join(site, name), settings, 0o644)
	}

	entries := copyEntries{}
	for _, lockedSince := range [][]string{{"000001010000Z"}, nil} {
		kit.Must(t, d.replace(userDN(user.id), directoryEntry{"pwdAccountLockedTime": lockedSince}))
		described := updateCopy(t, site, tableWith("locks.cf", "(!(pwdAccountLockedTime=*))"), entries)
		answer, err := described.Lookup(entries, []byte(strings.ToLower(user.target)))
		if err != nil || answer.Found != (lockedSince == nil) {
			t.Errorf("with the lock %q, the copy has %+v, %v", lockedSince, answer, err)
		}
	}

	for condition, isRenewed := range map[string]bool{"(st=1)": true, "(userPassword=*)": true, "(ou=*)": false} {
		described, entries := fillCopy(t, site, tableWith("other.cf", condition))
		if maxAge := described.MaxAge(entries); (maxAge > 0) != isRenewed {
			t.Errorf("with %s, an answer may be %v old", condition, maxAge)
		}
	}
}
