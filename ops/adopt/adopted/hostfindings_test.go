package adopted

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/migration"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// instanceWith returns an instance in dir that has smtpd(8) and virtual(8).
func instanceWith(t *testing.T, dir string, parameters map[string]string) instance {
	t.Helper()
	const masterCF = "smtp inet n - n - - smtpd\nrewrite unix - - n - - trivial-rewrite\nvirtual unix - n n - - virtual\n"
	config := conf.Load(conf.Source{Dir: dir, Parameters: parameters, MasterCF: masterCF})
	return instance{dir: dir, setup: mta.Setup{Config: config}}
}

// TestFindUndeliverable ensures that a daemon without its mirror is reported exactly while a route leads to it.
func TestFindUndeliverable(t *testing.T) {
	in := instanceWith(t, t.TempDir(), map[string]string{"virtual_mailbox_maps": "proxy:raft:boxes", "transport_maps": "proxy:raft:routes"})
	var routes *fsm.Table
	var cache routeCache
	for version, route := range []string{"smtp:", "virtual:", "lmtp:virtual"} {
		routes = fsm.DraftTable(pairs("example.org="+route), dict.TypeHash, dict.Settings{})
		routes.Version = uint64(version + 1)
		isReported := len(findUndeliverable(in.setup, func(string) *fsm.Table { return routes }, &cache)) > 0
		if isReported != (route == "virtual:") {
			t.Errorf("the route %s is reported: %v", route, isReported)
		}
	}
}

// TestUnreadableMirrorFindings ensures that a mirror is reported if its mode locks virtual(8) out.
func TestUnreadableMirrorFindings(t *testing.T) {
	owner, err := user.Lookup("daemon")
	if err != nil {
		t.Skip("needs the account daemon")
	}
	dir := hosttest.ShortDir(t)
	mirror := "lmdb:" + filepath.Join(dir, "boxes")
	in := instanceWith(t, dir, map[string]string{"virtual_mailbox_maps": mirror, "mail_owner": owner.Username})
	in.setup.Mirrors = map[string]string{mirror: "boxes"}
	database := filepath.Join(dir, "boxes.lmdb")
	hosttest.WriteOldFile(t, database, "", 0o644)
	for mode, want := range map[os.FileMode]int{0o644: 0, 0o600: 1} {
		if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(database, mode)); err != nil {
			t.Fatal(err)
		}
		if got := unreadableMirrorFindings(in); len(got) != want {
			t.Errorf("with the mode %o: %v", mode, got)
		}
	}
}

// TestRetypedMirrorFindings ensures that a mirror or a stamp is reported exactly if Postfix names it with a type that the agent lacks.
func TestRetypedMirrorFindings(t *testing.T) {
	dir := t.TempDir()
	hosttest.WriteOldFile(t, filepath.Join(dir, "rules.stamp.db"), "", 0o644)
	for tables, want := range map[string]int{
		"hash:DIR/boxes hash:DIR/rules.stamp regexp:DIR/rules lmdb:DIR/other": 0,

		"lmdb:DIR/boxes":                        1,
		"lmdb:DIR/rules.stamp regexp:DIR/rules": 1,
		"pipemap:{inline:{stamp=stamp},cdb:DIR/rules.stamp} proxy:cdb:DIR/boxes": 2,
	} {
		in := instanceWith(t, t.TempDir(), map[string]string{"virtual_mailbox_maps": strings.ReplaceAll(tables, "DIR", dir)})
		in.record = &migration.Record{}
		in.setup.Mirrors = map[string]string{"hash:" + dir + "/boxes": "boxes", "regexp:" + dir + "/rules": "rules"}
		if got := retypedMirrorFindings(in, "repair"); strings.Count(fmt.Sprint(got), "has been changed") != want {
			t.Errorf("%s: %v", tables, got)
		}
	}
}
