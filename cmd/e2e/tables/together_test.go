package tables

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestProblems_ImportsTogether ensures that two tables with the policy "refuse" follow the renaming of a mailbox and its alias target,
// whether they come from sources or files, on one node or two. A pair of changes that breaks mail is still refused.
func TestProblems_ImportsTogether(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const (
		source = "--source={TABLE=command:/bin/cat DIR/TABLE}"
		file   = "--watch-file=TABLE=DIR/TABLE"
	)
	for name, test := range map[string]struct {
		recipients, aliases string
		nodes               int
	}{
		"sources":   {recipients: source, aliases: source, nodes: 1},
		"files":     {recipients: file, aliases: file, nodes: 1},
		"two nodes": {recipients: file, aliases: source, nodes: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := kit.ShortDir(t)
			flag := func(form, table string) string { return strings.NewReplacer("TABLE", table, "DIR", dir).Replace(form) }
			write := func(mailbox, target string) {
				writeOldFile(t, filepath.Join(dir, "recipients"), "ann@example.com OK\n"+mailbox+"@example.com OK\n")
				writeOldFile(t, filepath.Join(dir, "aliases"), "sales@example.com "+target+"@example.com\n")
			}
			write("bob", "bob")
			first := []string{"--source-interval=1s", flag(test.aliases, "aliases")}
			if test.nodes == 1 {
				first = append(first, flag(test.recipients, "recipients"))
			}
			n := startEmptyMailSite(t, dir, first...)
			if test.nodes == 2 {
				n.StartNonvoter("--postfix-config", dir, flag(test.recipients, "recipients"))
			}
			n.Finds("aliases", "sales@example.com", "bob@example.com")
			n.Finds("recipients", "bob@example.com", "OK")
			n.OK("table", "set", "aliases", "--on-problem", "refuse")
			n.OK("table", "set", "recipients", "--on-problem", "refuse")

			write("robert", "typo")
			testkit.Eventually(t, "both imports are refused", func() error {
				out := n.OK("status")
				if strings.Count(out, "cannot be imported")+strings.Count(out, "source was refused") < 2 {
					return errors.New(out)
				}
				return nil
			})
			n.Finds("recipients", "bob@example.com", "OK")

			write("robert", "robert")
			n.Finds("aliases", "sales@example.com", "robert@example.com")
			n.OK("get", "recipients", "robert@example.com")
			n.Warns()
			n.WarnsOfFile("")
		})
	}
}
