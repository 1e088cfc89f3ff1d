package rehearsal

// These tests add lines to mainCF, which describes a relay whose recipients are in the SQL table boxes.

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"postraft/dict/fallback"
	"postraft/fsm"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
)

// A guardedOriginal says that raft:recipients has replaced the SQL table boxes, and that no table has a fallback copy. It implements
// mta.LoginGuard.
type guardedOriginal struct {
	scriptedCopy
	mustAvoid bool
}

func (guardedOriginal) Has(string) bool         { return false }
func (o guardedOriginal) MustAvoid(string) bool { return o.mustAvoid }
func (guardedOriginal) NoteFailure(string)      {}

func (guardedOriginal) IsOverridden(string, []byte) bool {
	return false
}

func (guardedOriginal) Originals() fallback.Originals {
	return fallback.Originals{"recipients": {Name: boxes}}
}

// These shell commands imitate postmap(1).
const (
	findNothing = "exit 1"
	refuseLogin = "echo 'postmap: fatal: query error' >&2; exit 1"
)

// replacePostmap puts a script with the given command first in the PATH. The returned function says how often the script has run.
func replacePostmap(t *testing.T, command string) (countRuns func() int) {
	t.Helper()
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\nmktemp '%s/run.XXXXXX' >/dev/null\n%s\n", dir, command)
	if err := os.WriteFile(filepath.Join(dir, "postmap"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() int {
		runs, err := filepath.Glob(filepath.Join(dir, "run.*"))
		if err != nil {
			t.Fatal(err)
		}
		return len(runs)
	}
}

// A loginTest describes a site on which postmap(1) makes the lookups, so that each run of it stands for one login.
type loginTest struct {
	mainCF    string
	databases map[string][]string // as in a Subject
	copies    guardedOriginal
	postmap   string // findNothing or refuseLogin
}

// countLogins rehearses the outages of the site once, and returns how often postmap(1) has run.
func (test loginTest) countLogins(t *testing.T) int {
	t.Helper()
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, test.mainCF, masterCF), Copies: test.copies})
	instance, err := host.Open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer instance.Close()
	countRuns := replacePostmap(t, test.postmap)

	rehearser := New(Config{
		State:           fsm.New(fsm.Options{}).State,
		Copies:          test.copies,
		HasUntestedEdit: func(string) bool { return false },
	})
	rehearser.makeFreshReport(t.Context(), Subject{Instance: instance, Databases: test.databases})
	return countRuns()
}

// TestLogins_Original ensures that a rehearsal does not ask the SQL table that a raft table has replaced while the login may be refused.
func TestLogins_Original(t *testing.T) {
	test := loginTest{
		mainCF:    mainCF + "relay_recipient_maps = proxy:raft:recipients\nproxy_read_maps = proxy:raft:recipients proxy:" + boxes + "\n",
		databases: map[string][]string{"the database": {boxes}},
		postmap:   findNothing,
	}
	if logins := test.countLogins(t); logins == 0 {
		t.Error("a working server was not asked")
	}
	test.copies.mustAvoid = true
	if logins := test.countLogins(t); logins != 0 {
		t.Errorf("%d logins to a server that must be avoided", logins)
	}
}

// TestLogins_TablesWithoutCopy ensures that a rehearsal fails to log in only once for each database, however many tables it has.
func TestLogins_TablesWithoutCopy(t *testing.T) {
	const aliases, routes = "mysql:/aliases.cf", "mysql:/routes.cf"
	test := loginTest{
		mainCF:    mainCF + "virtual_alias_maps = proxy:" + aliases + "\ntransport_maps = proxy:" + routes + "\n",
		databases: map[string][]string{"the database": {boxes, aliases}, "another database": {routes}},
		postmap:   refuseLogin,
	}
	if logins := test.countLogins(t); logins != len(test.databases) {
		t.Errorf("%d failed logins, want %d", logins, len(test.databases))
	}
	test.postmap = findNothing
	if logins := test.countLogins(t); logins <= len(test.databases) {
		t.Errorf("only %d lookups on working servers", logins)
	}
}
