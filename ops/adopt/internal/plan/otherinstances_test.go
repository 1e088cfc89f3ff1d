package plan

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
	"postraft/ops/source"
)

// TestRevert_CopiedInstance ensures that a revert leaves all settings to a copy of its instance, unless that copy no longer needs them.
func TestRevert_CopiedInstance(t *testing.T) {
	serverFile := filepath.Join(t.TempDir(), "virtual.cf")
	adopttest.Must(t, os.WriteFile(serverFile+source.CopySuffix, nil, 0o600))
	record := "mirror regexp:/m/headers=headers\n" +
		"header_checks regexp:/headers=headers\n" +
		"virtual_alias_maps mysql:" + serverFile + "=virtual\n" +
		`alias "hash:/canonical" "canonical"` + "\n" +
		`fallback "mysql:/box.cf" "fallback.box"` + "\n" +
		`published "lists" "hash:/lists"` + "\n" +
		`agent "/run/a" "" "" ""` + "\n" +
		"migrated\n"

	// The setting of a mirror is listed in both of its forms.
	all := []string{"source", "source", "alias", "mirror", "mirror", "watch_file"}
	for name, test := range map[string]struct {
		otherRecord    string
		isKnownToAgent bool // otherwise only main.cf lists the other instance
		wantObsolete   []string
	}{
		"known to the agent":       {otherRecord: record, isKnownToAgent: true},
		"listed in main.cf":        {otherRecord: record},
		"reverted":                 {otherRecord: record + "left\n", wantObsolete: all},
		"of another agent":         {otherRecord: record + `agent "/run/b" "" "" ""` + "\n", wantObsolete: all},
		"with a mirror of its own": {otherRecord: "mirror regexp:/m/headers@out=headers\nmigrated\n", wantObsolete: all},
	} {
		otherDir := t.TempDir()
		adopttest.Must(t, os.WriteFile(filepath.Join(otherDir, migration.RecordFile), []byte(test.otherRecord), 0o600))
		config := []string{
			"header_checks = regexp:/m/headers",
			"virtual_alias_maps = proxy:raft:virtual",
			"canonical_maps = proxy:hash:/canonical",
		}
		if !test.isKnownToAgent {
			config = append(config, "multi_instance_directories = "+otherDir)
		}
		host := adopttest.Host(t, record, config...)
		adopttest.AddAgent(t, host)
		host.Agent.RunDir = "/run/a"
		host.Files[host.Agent.AdoptFile] = []byte("watch_file = lists=/lists\n")
		if test.isKnownToAgent {
			adopttest.Must(t, os.WriteFile(filepath.Join(host.Agent.DataDir, "adopted.instances"), []byte(otherDir+"\n"), 0o600))
		}

		revert, err := ForRevert(host, Options{Apply: true})
		adopttest.Must(t, err)

		var obsolete []string
		for _, setting := range revert.Wanted().ObsoleteSettings {
			obsolete = append(obsolete, setting.Name)
		}
		adopttest.WantList(t, name, obsolete, test.wantObsolete)
		adopttest.WantEqual(t, name+": the mirror is deleted", len(revert.ObsoleteMirrors()) > 0, test.wantObsolete != nil)
	}
}
