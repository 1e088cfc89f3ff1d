package sources

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit/sqlkit"
	"postraft/dict/base/testkit"
	"postraft/proxy/master"
)

// TestAdopt_EditedServerFile ensures that a new password or query in Postfix's original file is reported while it fails, and that
// adopt takes it over once it works.
func TestAdopt_EditedServerFile(t *testing.T) {
	testkit.Long(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Parallel()
	site := newSite(t)
	server := sqlkit.StartMariaDB(t)
	server.Exec("CREATE TABLE alias (address TEXT, goto TEXT, active INT)",
		"INSERT INTO alias VALUES ('on@example.com', 'a@example.org', 1), ('paused@example.com', 'b@example.org', 2)")
	original := filepath.Join(site, "alias.cf")
	edit := func(password, condition string) {
		clitest.WriteFile(t, original, []byte("hosts = "+server.Address+"\nuser = mail\npassword = "+password+"\ndbname = mail\n"+
			"query = SELECT goto FROM alias WHERE address = '%s' AND "+condition+"\n"))
	}
	edit(clitest.ServerPassword, "active = 1")

	// Postfix stays stopped, so its front end need only exist.
	writeSettled(t, filepath.Join(site, master.Program), "", 0o755)
	writeSettled(t, filepath.Join(site, "main.cf"), "compatibility_level = 3.6\nmyhostname = mx.test\nalias_maps =\n"+
		"daemon_directory = "+site+"\nqueue_directory = "+site+"\nvirtual_alias_maps = proxy:mysql:"+original+"\n", 0o644)
	config := filepath.Join(site, "postraft.cf")
	clitest.WriteFile(t, config, nil)
	n := clitest.StartAgent(t, "--config", config, "--postfix-config", site)
	apply := []string{"adopt", "--apply", "--yes", "--config-dir", site}
	n.OK(apply...)

	waitForReports := func(want int) {
		t.Helper()
		testkit.Eventually(t, "the status follows the original", func() error {
			if out := n.OK("status"); strings.Count(out, original+" has changed") != want {
				return errors.New(out)
			}
			return nil
		})
	}
	edit("rotated", "active = 1")
	waitForReports(1)
	n.Fails(cli.ExitConfig, []string{"was not taken over", "Access denied"}, apply...)
	n.OK("source", "sync", "alias")

	server.Exec("SET PASSWORD = PASSWORD('rotated')")
	edit("rotated", "active <> 0")
	clitest.Has(t, n.OK(append(apply, "--repair")...), "to the source of alias: password, query")
	n.Finds("alias", "paused@example.com", "b@example.org")
	waitForReports(0)
	clitest.Has(t, n.OK(apply...), "nothing to change")
}
