package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// pipeLayout is a site on which virtual(8) gets no mail.
func pipeLayout() fileLayout {
	return fileLayout{database: "lmdb", virtualTransport: "deliver", aliasBuilder: "postalias", listFormat: "text", listMode: 0o644}
}

// TestAdopt_LaterRouteToVirtual ensures that a route to a daemon without its mirror is a problem until a repair, and that the mirror stays
// readable for that daemon, or is a problem too.
func TestAdopt_LaterRouteToVirtual(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := newFileSite(t, pipeLayout())
	s.Start()
	s.apply("", "--yes --only boxes --only routes", 0)
	if strings.Contains(s.files(), "-o virtual_mailbox_maps") {
		t.Error("virtual(8) has got a mirror although it gets no mail")
	}
	wantAll(t, s.Agent.Must("", "put", "routes", "other.test", "virtual:"), "stays in the queue", "--repair")
	s.followWarning("virtual(8) has no mirror of table boxes")
	s.wantDeliveries(s.postfix, "after the repair", map[string]string{"bob@other.test": "bob as " + mailboxUser})

	mirrors, err := filepath.Glob(s.Agent.Path("*-mirrors/boxes*"))
	kit.Must(t, err)
	s.shell("chgrp postfix " + strings.Join(mirrors, " ") + " && chmod 640 " + strings.Join(mirrors, " "))
	for _, name := range []string{"carl", "dora"} {
		s.Agent.Must("", "put", "--wait-all", "boxes", name+"@other.test", name+"/")
		s.wantDeliveries(s.postfix, "with the mode 640", map[string]string{name + "@other.test": name + " as " + mailboxUser})
	}
	if info, err := os.Stat(mirrors[0]); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("the mirror has lost its mode: %v, %v", info, err)
	}
	s.Agent.Must("", "status", "--check")

	s.shell("chmod 600 " + strings.Join(mirrors, " "))
	s.awaitStatus("virtual(8) cannot read the mirror")
}

// TestAdopt_PrivateMirror ensures that a private table of virtual(8) is migrated once it is named, and that its mirror is always private.
func TestAdopt_PrivateMirror(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	layout := pipeLayout()
	layout.virtualTransport = "virtual"
	s := newFileSite(t, layout)
	s.shell("chgrp postfix "+s.File("boxes*"), "chmod 640 "+s.File("boxes*"))
	s.Start()
	s.apply("", "--yes --only boxes", 0, "Postfix uses the raft tables")

	for _, name := range []string{"carl", "dora"} {
		s.Agent.Must("", "put", "--wait-all", "boxes", name+"@box.test", name+"/")
		s.wantDeliveries(s.postfix, "with a private mirror", map[string]string{name + "@box.test": name + " as " + mailboxUser})
		for _, suffix := range []string{"", ".lmdb"} {
			path := s.mirrorDir() + "/boxes@etc" + suffix
			if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
				t.Errorf("the mirror is not private: %v, %v", info, err)
			}
			s.remove(path)
		}
	}
}

// TestAdopt_OffersToWatch ensures that a person is asked about a generated file without a default, and that an unattended run stops.
func TestAdopt_OffersToWatch(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := newFileSite(t, pipeLayout())
	terminal := clitest.NewCLI(t, s.Agent.Path("run"))
	args := s.ApplyArgs("--only", "addresses")
	wantAll(t, terminal.RunOnTerminal("no\nno", args...).Out, "Watch these files", "--watch addresses", "not confirmed")
	before := s.files()
	wantAll(t, terminal.RunOnTerminal("\nyes", args...).Out, "put is refused in a watched table", "Type yes or no:")
	s.apply("", "--yes --only addresses", 64, "seems to be generated", "--watch "+s.listTable(), "--except "+s.listTable(), "--force")
	if out, code := s.Agent.Command("", "adopt", "--yes", "--lines", "change", "--config-dir", s.Config()); code != 64 {
		t.Errorf("a migration by hand exits %d: %s", code, out)
	}
	s.wantFiles(before)
	if tables := s.Agent.Must("", "table", "list"); strings.Contains(tables, "addresses") {
		t.Errorf("a refused migration has created a table:\n%s", tables)
	}

	wantAll(t, terminal.RunOnTerminal("y\nyes", args...).Out, "Watch these files", "Postfix reads the watched files itself")
	wantAll(t, s.files(), "addresses="+s.listTable(), "relay_recipient_maps = "+s.listTable())
	testkit.Eventually(t, "what a further relay would learn", func() error {
		described, err := s.Agent.Admin(testkit.LongPatience).Configuration(t.Context())
		if !slices.Equal(described.Watchers["addresses"], []string{"n1"}) {
			return fmt.Errorf("the watchers are %v, %v", described.Watchers, err)
		}
		return nil
	})
}

// TestAdoptRepair_DatabaseWithoutText ensures that the hook of a panel merges the held changes of a database, also after a change in the
// cluster, and that a file is not watched later if it would overwrite that change.
func TestAdoptRepair_DatabaseWithoutText(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	layout := pipeLayout()
	layout.listFormat = "database"
	s := newFileSite(t, layout)
	s.apply("", "--yes --only addresses --force", 0, "it has no source text")
	s.generateLists("two")
	s.apply("", "--yes --repair --keep", 0, "is held", "postraft merge --force")
	s.Agent.Must("", "put", "addresses", "own@relay.test", "deliver:")
	s.apply("", "--yes --repair", 0, `added: "two@relay.test"`)
	s.Agent.Must("", "get", "addresses", "own@relay.test")

	s.apply("", "--yes --repair --watch addresses", 65, "would overwrite them")
	s.Agent.Must("", "delete", "addresses", "own@relay.test")
	s.apply("", "--yes --repair --watch addresses", 0, "addresses="+s.listTable())
}
