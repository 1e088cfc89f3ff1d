package postfix

import (
	"fmt"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
)

// TestAdoptWatch_HandsTableBack ensures that a late --watch loses neither a put nor an edit, that the file keeps its comments, and that the
// agent then publishes it.
func TestAdoptWatch_HandsTableBack(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newFileSite(t, pipeLayout())
	r.writeTable("postmap", "virtual", "# Maintained by the help desk\n\nzoe@alias.test   ann@box.test\n# leaves in May\nbob@alias.test   ann@box.test\n")
	r.Start()
	r.apply("", "--yes --only virtual --only aliases", 0)
	r.Agent.Must("", "put", "virtual", "put@alias.test", "ann@box.test")
	r.Agent.Must("", "delete", "virtual", "bob@alias.test")
	r.Agent.Must("", "put", "aliases", "desk", "help,"+localUser) // postalias(1) puts a blank after the comma.
	r.write(r.File("virtual"), r.Read("virtual")+"edit@alias.test  ann@box.test\n")

	const watch = "--yes --only virtual --only aliases --watch virtual --watch aliases"
	r.apply("", watch, 65, "never merged", "edit@alias.test", "nothing was changed")
	r.writeTable("postmap", "virtual", r.Read("virtual"))
	r.apply("", watch+" --keep", 65, "nothing was changed")
	stop := r.flow("put@alias.test")
	r.apply("", watch, 0, `added: "put@alias.test"`, `deleted: "bob@alias.test"`)
	stop()
	want := "# Maintained by the help desk\n\nzoe@alias.test   ann@box.test\n# leaves in May\nedit@alias.test  ann@box.test\n" +
		"put@alias.test\tann@box.test\n"
	if got := r.Read("virtual"); got != want {
		t.Errorf("the file is %q, want %q", got, want)
	}
	for recipient, reply := range map[string]string{"edit@alias.test": "250", "desk@local.test": "250", "bob@alias.test": "550"} {
		r.wantRcpt("a@sender.test", recipient, reply)
	}
	r.apply("", watch, 0, "nothing to change")

	r.writeTable("postalias", "aliases", r.Read("aliases")+"later: help\n")
	testkit.Eventually(t, "the import of the edit", func() error {
		if out, code := r.Agent.Command("", "get", "aliases", "later"); code != 0 {
			return fmt.Errorf("get exits %d: %s", code, out)
		}
		return nil
	})
}

// TestAdoptLeave_KeepsForwardOfDepartedUser ensures that the way back keeps the forward of a user who has left, but no holiday forward.
func TestAdoptLeave_KeepsForwardOfDepartedUser(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newFileSite(t, pipeLayout())
	r.Start()
	r.apply("", "--yes --only virtual --only boxes", 0)
	r.Agent.Must("", "put", "virtual", "gone@box.test", "ann@box.test", "--expires", "90d")
	r.Agent.Must("", "put", "virtual", "ann@box.test", "far@away.test", "--expires", "14d")

	r.apply("", "--leave --yes", 0, "no longer expire", `"gone@box.test" (until `, "1 temporary entry ends")
	r.wantDeliveries(r.postfix, "after the way back", map[string]string{"gone@box.test": "ann@box.test as " + pipeUser})
	if text := r.Read("virtual"); !strings.Contains(text, "# temporary until ") {
		t.Errorf("the file does not say when the forward should end:\n%s", text)
	}
}

// TestAdoptWatch_KeepsForwardOfDepartedUser ensures the same for a hand-back, even if the table has no other change, and for a file that
// has the forward from the way back.
func TestAdoptWatch_KeepsForwardOfDepartedUser(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const (
		migrate = "--yes --only virtual --only boxes"
		watch   = migrate + " --watch virtual"
		leave   = "--leave --yes"
	)
	for name, earlierRuns := range map[string][]string{"migrated": nil, "left": {leave}, "migrated again": {leave, migrate}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newFileSite(t, pipeLayout())
			r.Start()
			r.apply("", migrate, 0)
			r.Agent.Must("", "put", "virtual", "gone@box.test", "ann@box.test", "--expires", "90d")
			r.Agent.Must("", "put", "virtual", "ann@box.test", "beach@away.test", "--expires", "14d")
			for _, flags := range earlierRuns {
				r.apply("", flags, 0)
			}

			r.apply("", watch, 0, "until somebody deletes", `"gone@box.test"`)
			r.wantDeliveries(r.postfix, "after --watch", map[string]string{"gone@box.test": "ann@box.test as " + pipeUser})
			text := r.Read("virtual")
			if strings.Count(text, "# temporary until ") != 1 || strings.Contains(text, "beach@away.test") {
				t.Errorf("the file should have only the departed user's forward, with its end:\n%s", text)
			}
			r.apply("", watch, 0, "nothing to change")
		})
	}
}
