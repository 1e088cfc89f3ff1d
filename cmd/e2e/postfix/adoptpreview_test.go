package postfix

import (
	"strings"
	"testing"

	"postraft/dict/base/testkit"
)

// TestAdopt_PreviewEqualsApply ensures that a plain adopt shows what --apply then shows and does, for a first migration and for a
// repair, and that newaliases works in between.
func TestAdopt_PreviewEqualsApply(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newRelay(t, map[string]string{
		"virtual_alias_maps": "lmdb:$config_directory/virtual",
		"alias_maps":         "lmdb:$config_directory/aliases",
		"alias_database":     "$alias_maps",
		"body_checks":        "regexp:$config_directory/body",
	}, map[string]string{
		"lmdb:virtual": "info@alias.test box@relay.test\n",
		"lmdb:aliases": "ops: box@relay.test\n",
		"regexp:body":  "/^lottery/ REJECT\n",
	})
	before := r.files()
	originalMainCF := r.Read("main.cf")
	previewAndApply := func(flags ...string) {
		t.Helper()
		args := append([]string{"adopt", "--config-dir", r.Config()}, flags...)
		wantAll(t, r.Agent.Must("", append(args, "--json")...), `"pending": true`)
		preview, _, _ := strings.Cut(r.Agent.Must("", args...), "Nothing was changed.")
		applied := r.Agent.Must("", append(args, "--apply", "--yes")...)
		if !strings.Contains(preview, "proxy:raft:aliases") || !strings.HasPrefix(applied, preview) {
			t.Errorf("the preview is\n%s\nbut --apply says\n%s", preview, applied)
		}
		wantAll(t, r.Agent.Must("", append(args, "--json")...), `"pending": false`)
	}

	previewAndApply()
	r.shell("newaliases -C " + r.Config())
	r.write(r.File("main.cf"), originalMainCF)
	previewAndApply("--repair")

	r.apply("", "--leave --yes", 0)
	if after := r.files(); after != before {
		t.Errorf("the configuration is\n%s\nit was\n%s", after, before)
	}
}
