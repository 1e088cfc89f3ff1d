package mta

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix"
)

// writeConfig returns a new directory with the files. They are as new as after an edit.
func writeConfig(t *testing.T, files postfix.Files) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "main.cf"), []byte(files.MainCF), 0o644); err != nil {
		t.Fatal(err)
	}
	if files.MasterCF != "" {
		if err := os.WriteFile(filepath.Join(dir, "master.cf"), []byte(files.MasterCF), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// TestLoadOffline_OtherHost ensures that files for another host are read from a relative directory, and that postconf(1)
// never sees them. It would wait for new files, and refuse these.
func TestLoadOffline_OtherHost(t *testing.T) {
	dir := writeConfig(t, postfix.Files{MainCF: `compatibility_level = 3.6
inet_interfaces = 203.0.113.9
mail_owner = no-such-user
transport_maps = hash:$config_directory/transport $typo
`})
	t.Chdir(filepath.Dir(dir))
	relative := filepath.Base(dir)
	loaded, err := LoadOffline(t.Context(), relative)
	if err != nil {
		t.Fatal(err)
	}
	config, assumed := loaded.Config, loaded.Assumed
	if got, want := config.Value("transport_maps"), "hash:"+dir+"/transport"; got != want {
		t.Errorf("transport_maps = %s, want %s", got, want)
	}

	text := strings.Join(assumed, "\n")
	for _, want := range []string{
		"Postfix " + config.Value("mail_version"),
		"table type",
		"no " + relative + "/master.cf",
		"IP addresses",
		"myhostname, so it is " + config.Value("myhostname"),
		"mynetworks, so it is 203.0.113.9/32",
		"$typo in " + relative + "/main.cf:4",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the assumptions lack %q:\n%s", want, text)
		}
	}
	if len(assumed) > 7 {
		t.Errorf("too many assumptions:\n%s", text)
	}
}

// TestLoadOffline_UnusablePostconf ensures that the built-in defaults stand in, and that the caller learns of it.
func TestLoadOffline_UnusablePostconf(t *testing.T) {
	dir := writeConfig(t, postfix.Files{MainCF: hosttest.SiteMainCF, MasterCF: hosttest.SiteMasterCF})
	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	t.Setenv("MAIL_CONFIG", dir)
	loaded, err := LoadOffline(t.Context(), "")
	if err != nil {
		t.Fatal(err)
	}
	config, assumed := loaded.Config, loaded.Assumed
	if config.Value("mail_version") != "3.11" || !strings.Contains(assumed[0], "Postfix 3.11 ") || len(config.Check(nil)) > 0 {
		t.Errorf("version %s, assumptions %q, problems %+v", config.Value("mail_version"), assumed, config.Check(nil))
	}
}

// TestLoadOffline_Errors ensures that an error names the line that is at fault, and does not quote it.
func TestLoadOffline_Errors(t *testing.T) {
	const secret = "hunter2"
	for _, tc := range []struct {
		mainCF   string
		masterCF string
		want     string
	}{
		{mainCF: "# comment\n\nbiff = no\n" + secret + "\n", want: "main.cf:4"},
		{mainCF: "biff = no\nsome " + secret + " = x\n", want: "main.cf:2"},
		{mainCF: "= " + secret + "\n", want: "main.cf:1"},
		{mainCF: "relayhost = $inner\n\ninner = a\n  ${" + secret + "\n", want: "main.cf:3"},
		{mainCF: "biff = no\nvirtual_alias_maps = $virtual_alias_domains\n", want: "main.cf:2"},
		{mainCF: "biff = no\ncompatibility_level = 3,6\n", want: "main.cf:2"},
		{mainCF: "mynetworks = 127.0.0.1\ntransport_maps = $relay_domains\ncompatibility_level = x\n", want: "main.cf:3"},
		{mainCF: "biff = no\nmynetworks_style = all\n", want: "main.cf:2"},
		{mainCF: "smtpd_restriction_classes = staff\nstaff = " + secret + "$\n", want: "main.cf:2"},
		{masterCF: "smtp unix - - n - - smtp -o relayhost=a\n# -o relayhost=${x\nrelay unix - - n - - smtp\n  -o relayhost=${x\n",
			want: "master.cf:3"},
	} {
		dir := writeConfig(t, postfix.Files{MainCF: tc.mainCF, MasterCF: tc.masterCF})
		_, err := LoadOffline(t.Context(), dir)
		_, isLocated := errors.AsType[*maincf.Error](err)
		if !isLocated || !strings.HasPrefix(err.Error(), dir+"/"+tc.want+": ") || strings.Contains(err.Error(), secret) {
			t.Errorf("%q, %q: got %v, want an error at %s", tc.mainCF, tc.masterCF, err, tc.want)
		}
	}

	_, err := LoadOffline(t.Context(), t.TempDir())
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "main.cf") {
		t.Errorf("without main.cf: %v", err)
	}
}
