package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/stamp"
)

// hostWithLMDB returns a migrated host that serves domains, and whose Postfix has no other type of database than lmdb.
func hostWithLMDB(t *testing.T, lines ...string) *observe.Host {
	host := hostServingDomains(t, "", lines...)
	host.Settings.Types = []string{"lmdb"}
	return host
}

// TestWanted_RestartStamp ensures that a migration gives each list of classes the restart stamp, that a second run wants the same, and that
// a revert restores the previous values.
func TestWanted_RestartStamp(t *testing.T) {
	const option = "submission/inet/" + stamp.ClassesParameter
	const definition = "check_client_access lmdb:/m/postraft.defer.stamp"
	for before, after := range map[string]string{
		"":     "postraft_restart",
		"a b":  "postraft_restart a b",
		"a, b": "postraft_restart, a, b",
	} {
		first := mustWant(t, hostWithLMDB(t, stamp.ClassesParameter+" = "+before, option+" = a"))
		adopttest.WantEqual(t, "the classes", first.Values[stamp.ClassesParameter], after)
		adopttest.WantEqual(t, "the option", first.Values[option], "postraft_restart,a")
		adopttest.WantEqual(t, "the definition", first.Values[stamp.RestartClass], definition)

		migrated := hostWithLMDB(t, stamp.ClassesParameter+" = "+after, option+" = postraft_restart,a", stamp.RestartClass+" = "+definition)
		second := mustWant(t, migrated)
		adopttest.WantEqual(t, "whether a second run edits", second.AddsRestartStamp, false)
		adopttest.WantEqual(t, "the stamp of a second run", second.RestartStamp, first.RestartStamp)

		revert, err := ForRevert(migrated, Options{})
		adopttest.Must(t, err)
		values := revert.Wanted().Values
		adopttest.WantEqual(t, "the classes after a revert", values[stamp.ClassesParameter], before)
		adopttest.WantEqual(t, "the option after a revert", values[option], "a")
		adopttest.WantEqual(t, "the definition after a revert", values[stamp.RestartClass], "")
	}
}

// TestWanted_RestartStampType ensures that the stamp keeps its path, and also its type while Postfix supports that.
func TestWanted_RestartStampType(t *testing.T) {
	host := hostWithLMDB(t, stamp.ClassesParameter+" = postraft_restart", stamp.RestartClass+" = check_client_access hash:/own/x.stamp")
	adopttest.WantEqual(t, "without hash", mustWant(t, host).Values[stamp.RestartClass], "check_client_access lmdb:/own/x.stamp")
	host.Settings.Types = []string{"hash", "lmdb"}
	adopttest.WantEqual(t, "with hash", mustWant(t, host).RestartStamp.String(), "hash:/own/x.stamp")
}

// TestWanted_RestartStampWithoutDomains ensures that a relay loses the stamp when postraft no longer serves its domains.
func TestWanted_RestartStampWithoutDomains(t *testing.T) {
	wanted := mustWant(t, migratedHost(t, "", stamp.ClassesParameter+" = postraft_restart, a",
		stamp.RestartClass+" = check_client_access hash:/m/postraft.defer.stamp"))
	adopttest.WantEqual(t, "the classes", wanted.Values[stamp.ClassesParameter], "a")
	adopttest.WantEqual(t, "the definition", wanted.Values[stamp.RestartClass], "")
	adopttest.WantList(t, "the obsolete stamps", wanted.ObsoleteRestartStamps, []string{"/m/postraft.defer.stamp"})
}
