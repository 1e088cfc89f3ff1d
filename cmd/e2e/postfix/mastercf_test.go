package postfix

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
)

// TestMasterCf_EditedByPostconf ensures that postconf(1) leaves the arguments of the front end as they are in the example when it
// edits its line. It takes an "o" in the first argument for the option -o.
func TestMasterCf_EditedByPostconf(t *testing.T) {
	kit.NeedPostfix(t)
	lines, err := os.ReadFile("../../../ops/dist/postfix/master.cf.example")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, content := range map[string][]byte{"main.cf": []byte("compatibility_level = 3.6\n"), "master.cf": lines} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, service := range []string{"proxymap", "proxywrite"} {
		kit.Command(t, "", "postconf", "-c", dir, "-Fe", service+"/unix/wakeup=0")
		line, _ := kit.Command(t, "", "postconf", "-c", dir, "-M", service+"/unix")
		if want := "postraft_proxymap -n " + service + " --passthrough " + service + "-local"; !strings.Contains(line, want) {
			t.Errorf("postconf has made of %q: %s", want, line)
		}
	}
}

// TestMasterCf_Upgraded ensures that postfix upgrade-configuration neither edits the lines of the example nor adds its own.
func TestMasterCf_Upgraded(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	p := newPostfix(t, "/nowhere", 0)
	p.configure()
	kit.CopyProgram(t, "../../../ops/dist/postfix/master.cf.example", filepath.Join(p.Config(), "master.cf"))
	services := func() string {
		out, _ := kit.Command(t, "", kit.PostfixCommand("postconf"), "-c", p.Config(), "-M", "proxymap", "proxywrite", "proxywrite-local")
		return out
	}
	before := services()
	p.Control("upgrade-configuration")
	if after := services(); after != before || !strings.Contains(after, "--passthrough proxywrite-local") {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}

// TestMasterCf_TypoWithoutReload ensures that a front end starts although master.cf has an error that master(8) has not loaded.
func TestMasterCf_TypoWithoutReload(t *testing.T) {
	f := newFixture(t, nil)
	f.Write("master.cf", "-o syslog_name=unindented\n")
	if err := f.found(); err != nil { // The first lookup starts the front end.
		t.Error(err)
	}
}
