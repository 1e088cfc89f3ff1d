package tables

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// newDeskWithMainCF returns a desk whose agent knows a Postfix with the aliases of "virtual", and some more lines in main.cf.
func newDeskWithMainCF(t *testing.T, lines string) desk {
	kit.NeedPostfixCommands(t)
	dir := kit.ShortDir(t)
	clitest.WriteFile(t, filepath.Join(dir, "master.cf"), []byte("cleanup unix n - n - 0 cleanup\nsmtp unix - - n - - smtp\n"))
	clitest.WriteFile(t, filepath.Join(dir, "main.cf"), []byte("virtual_alias_maps = proxy:raft:virtual\n"+lines))
	d := newDesk(t, "--postfix-config", dir)
	awaitText(t, d.Node, "virtual_alias_maps", "table", "list")
	return d
}

// paste runs the commands with which the last such line of a text ends. Several are joined by "&&".
func (d desk) paste(text, command string) {
	d.t.Helper()
	lines := regexp.MustCompile("postraft "+command+" .*").FindAllString(text, -1)
	if len(lines) == 0 {
		d.t.Fatalf("there is no %q in:\n%s", command, text)
	}
	for step := range strings.SplitSeq(lines[len(lines)-1], "&&") {
		if r := d.Run(strings.Fields(step)[1:]...); r.Code != cli.ExitOK {
			d.t.Fatalf("%s: %+v", step, r)
		}
	}
}

// TestReplace_SkipsSenders ensures that a successor gets the aliases, and the sender addresses only with the printed command.
func TestReplace_SkipsSenders(t *testing.T) {
	t.Parallel()
	d := newDeskWithMainCF(t, "smtpd_sender_login_maps = proxy:raft:logins\nsender_canonical_maps = proxy:raft:senders\n")
	for _, table := range []string{"logins", "senders"} {
		d.RunIn("ann@pc7.example.com ann@example.com\n", "table", "import", table, "-")
	}

	d.sees("replace ann@example.com bob@example.com --dry-run", cli.ExitOK, "... This would skip 1 entry of logins: ... --dry-run ...")
	replaced := d.Run("replace", "ann@example.com", "bob@example.com")
	d.Finds("virtual", "info@example.com", "bob@example.com")
	d.Finds("logins", "ann@pc7.example.com", "ann@example.com")
	d.Finds("senders", "ann@pc7.example.com", "ann@example.com")

	d.paste(replaced.Out, "replace")
	d.Finds("logins", "ann@pc7.example.com", "bob@example.com")
	d.Finds("senders", "ann@pc7.example.com", "bob@example.com")
}

// TestExportAll_Private ensures that a table of passwords gets no file, and that only the owner can read the others.
func TestExportAll_Private(t *testing.T) {
	t.Parallel()
	d := newDeskWithMainCF(t, "smtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = proxy:raft:logins\n")
	d.Must("[relay.example.net] mx:invented\n", "table", "import", "logins", "-")
	dir := filepath.Join(d.dir, "tables")

	clitest.Has(t, d.OK("table", "export", "--all", dir), "hold passwords: logins\n", "wrote virtual\n")
	for path, want := range map[string]fs.FileMode{dir: 0o700, filepath.Join(dir, "virtual"): 0o600} {
		info, err := os.Stat(path)
		kit.Must(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
	}
	clitest.Has(t, d.OK("table", "export", "logins"), "mx:invented")
}

// A tokenSite is a desk whose agent takes tokens.
type tokenSite struct {
	desk
	url, fingerprint string
}

// newTokenSite returns a site with the tokens "paul" and "maria". Maria has created "deputy" and "script", and her deputy "cron".
func newTokenSite(t *testing.T) tokenSite {
	address := testkit.FreePort(t)
	s := tokenSite{desk: newDesk(t, "--api", address), url: "https://" + address}
	var status api.Status
	s.Document(&status, "status")
	s.fingerprint = status.APIFingerprint

	create := func(name string, flags ...string) {
		secret := s.OK(append([]string{"token", "create", name, "--admin"}, flags...)...)
		kit.Must(t, os.WriteFile(s.Path(name), []byte(secret), 0o600))
	}
	create("paul")
	create("maria")
	create("deputy", s.as("maria")...)
	create("script", s.as("maria")...)
	create("cron", s.as("deputy")...)
	return s
}

// as returns the flags with which a command uses a token.
func (s tokenSite) as(token string) []string {
	return []string{"--api", s.url, "--api-fingerprint", s.fingerprint, "--token-file", s.Path(token)}
}

func (s tokenSite) wantTokens(want string) {
	s.t.Helper()
	var tokens []api.Token
	s.Document(&tokens, "token", "list")
	var names []string
	for _, token := range tokens {
		names = append(names, token.Name)
	}
	if got := strings.Join(names, " "); got != want {
		s.t.Errorf("the tokens are %q, want %q", got, want)
	}
}

// TestTokenRevoke_CreatedTokens ensures that the named token is always revoked, and those that it has created only after a yes or with the
// printed command, whoever runs it.
func TestTokenRevoke_CreatedTokens(t *testing.T) {
	t.Parallel()
	revoke := []string{"token", "revoke", "maria"}
	for name, run := range map[string]func(s tokenSite) string{
		"script":    func(s tokenSite) string { return s.Run(revoke...).Err },
		"no":        func(s tokenSite) string { return s.RunOnWindow(80, "n", revoke...).Out },
		"own token": func(s tokenSite) string { return s.Run(append(s.as("maria"), revoke...)...).Err },
		"successor": func(s tokenSite) string { return s.Run(append(s.as("script"), revoke...)...).Err },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newTokenSite(t)
			text := run(s)
			s.wantTokens("cron deputy paul script")
			s.paste(text, "token revoke")
			s.wantTokens("paul")
		})
	}

	s := newTokenSite(t)
	clitest.Has(t, s.RunOnTerminal("y", revoke...).Out, "created through deputy", "Revoked token cron")
	s.wantTokens("paul")
	if r := s.Run("token", "revoke", "paul"); r.Out != "paul: revoked\n" || r.Err != "" {
		t.Errorf("a token that has created none: %+v", r)
	}
}
