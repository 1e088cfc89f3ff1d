package observe_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// TestReadHost_Settings ensures that a migration changes only those settings of the agent that would take effect.
func TestReadHost_Settings(t *testing.T) {
	instance := adopttest.NewPostfix(t)
	file := instance.Write("postraft.cf", "")
	for name, test := range map[string]struct {
		agent     api.AgentConfiguration
		wantError string
	}{
		"a file":                     {agent: api.AgentConfiguration{File: file, Fixed: []string{"source"}}},
		"a file that can be created": {agent: api.AgentConfiguration{File: file + ".new"}},
		"a missing directory":        {agent: api.AgentConfiguration{File: file + ".d/new"}, wantError: "no configuration file"},
		"a device":                   {agent: api.AgentConfiguration{File: os.DevNull}, wantError: "no configuration file"},
		"a flag":                     {agent: api.AgentConfiguration{File: file, Fixed: []string{"mirror"}}, wantError: "overrides"},
	} {
		host := readHost(t, instance, test.agent)
		adopttest.WantError(t, name, host.Agent.CheckWritable([]observe.AgentSetting{{Name: "mirror"}}), test.wantError)
		if len(host.Unreadable) > 0 {
			t.Errorf("%s: %v", name, host.Unreadable)
		}
	}
}

func readHost(t *testing.T, instance *adopttest.Postfix, configuration api.AgentConfiguration) *observe.Host {
	agent := adopttest.ScriptedAgent(t, func(request string) any {
		if request == "GET configuration" {
			return configuration
		}
		return api.Status{}
	})
	host, err := observe.ReadHost(t.Context(), observe.HostConfig{ConfigDir: instance.Dir, RunDir: instance.Dir, Client: agent})
	adopttest.Must(t, err)
	return host
}

// TestReadHost_EditWhileReading ensures that Host.Files lacks an edit that is made while the settings are read, so that a migration notices it.
func TestReadHost_EditWhileReading(t *testing.T) {
	instance := adopttest.NewPostfix(t)
	mainCF := filepath.Join(instance.Dir, "main.cf")
	before, err := os.ReadFile(mainCF)
	adopttest.Must(t, err)
	edited := instance.Write("edited.cf", string(before)+"biff = no\n")
	script := fmt.Sprintf("#!/bin/sh\ncp -p '%s' '%s'\nexec '%s' \"$@\"\n", edited, mainCF, postcmd.PostfixCommand("postconf"))
	programs := t.TempDir()
	adopttest.Must(t, os.WriteFile(filepath.Join(programs, "postconf"), []byte(script), 0o755))
	t.Setenv("PATH", programs+":"+os.Getenv("PATH"))

	host := readHost(t, instance, api.AgentConfiguration{})

	adopttest.WantEqual(t, "main.cf", string(host.Files[mainCF]), string(before))
	after, err := os.ReadFile(mainCF)
	adopttest.Must(t, err)
	adopttest.WantEqual(t, "main.cf on disk", string(after), string(before)+"biff = no\n")
}

// TestReadHost_LostRecord ensures that a missing record counts as lost only if the agent has seen the instance migrated.
func TestReadHost_LostRecord(t *testing.T) {
	instance := adopttest.NewPostfix(t)
	for _, test := range []struct {
		seen   string
		record string
		want   bool
	}{
		{seen: "/another/instance"},
		{seen: instance.Dir, want: true},
		{seen: instance.Dir, record: "migrated\n"},
	} {
		instance.Write("adopted.instances", test.seen)
		instance.Write(migration.RecordFile, test.record)
		if got := readHost(t, instance, api.AgentConfiguration{DataDir: instance.Dir}).HasLostRecord; got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// TestHost_AgentDataDir ensures that the tables of an agent that is down are found, and are never those of another agent.
func TestHost_AgentDataDir(t *testing.T) {
	for options, want := range map[string]string{
		"":                            observe.PackagedDataDir,
		"--data-dir /d":               "/d",
		"--data-dir=/d":               "/d",
		"--run-dir /other":            "",
		"--run-dir /other --data-dir": "",
	} {
		if got := adopttest.Host(t, "", "service proxymap unix - - n - 1 postraft_proxymap "+options).AgentDataDir(); got != want {
			t.Errorf("%q: got %q, want %q", options, got, want)
		}
	}
}

// TestSettings_TemporaryApprovals ensures that the approvals of an interrupted migration are noticed, and hidden from the next plan.
func TestSettings_TemporaryApprovals(t *testing.T) {
	s := adopttest.Settings(t, "proxy_read_maps = proxy:hash:/a $postraft_migration_read_maps proxy:hash:/b",
		"postraft_migration_read_maps = proxy:raft:t")
	if !s.IsUnfinished() || adopttest.Settings(t).IsUnfinished() {
		t.Error("only the interrupted migration should be unfinished")
	}
	if got := s.Parameter("proxy_read_maps").Raw; got != "proxy:hash:/a proxy:hash:/b" {
		t.Errorf("proxy_read_maps = %s", got)
	}
	adopttest.WantLines(t, "approvals", s.TemporaryApprovals["proxy_read_maps"], "proxy:raft:t")
}

// TestSettings_Set ensures that a change reaches the values that refer to it, but not the settings from which these were cloned.
func TestSettings_Set(t *testing.T) {
	original := adopttest.Settings(t, "mine = hash:/old", "alias_maps = $mine", "local_recipient_maps = $alias_maps")
	clone := original.Clone()
	clone.Set(clone.Parameter("mine"), "hash:/new")
	got := []string{original.Value("local_recipient_maps"), clone.Value("local_recipient_maps")}
	adopttest.WantLines(t, "values", got, "hash:/old", "hash:/new")
}

// TestSettings_InstanceSuffix ensures that only a secondary instance gets a suffix, and that main.cf can hold it.
func TestSettings_InstanceSuffix(t *testing.T) {
	for dir, want := range map[string]string{"/etc/postfix": "", "/etc/postfix-out": "@postfix-out", "/etc/a b,c": "@a_b_c"} {
		if got := adopttest.Settings(t, "default config_directory = /etc/postfix", "config_directory = "+dir).InstanceSuffix(); got != want {
			t.Errorf("%s: got %q, want %q", dir, got, want)
		}
	}
}

// TestSettings_DatabaseType ensures that a new database gets the site's type only if Postfix can open that.
func TestSettings_DatabaseType(t *testing.T) {
	s := adopttest.Settings(t, "default_database_type = hash")
	for types, want := range map[string]string{"": "hash", "hash lmdb": "hash", "cdb lmdb": "lmdb", "cdb": "cdb"} {
		s.Types = strings.Fields(types)
		if got := s.DatabaseType(); got != want {
			t.Errorf("with the types %q: got %s, want %s", types, got, want)
		}
	}
}

// TestReadHost_DataDirOfStoppedAgent ensures that the default directory is assumed only if nothing names another one.
func TestReadHost_DataDirOfStoppedAgent(t *testing.T) {
	instance := adopttest.NewPostfix(t)
	stopped := client.New(filepath.Join(instance.Dir, "missing.sock"), time.Second)
	stopped.RestartWait = time.Nanosecond
	for _, test := range []struct {
		record     string
		options    string // of the front end
		configured string
		want       string
	}{
		{want: observe.PackagedDataDir},
		{configured: "/configured", want: "/configured"},
		{options: "--data-dir /front", want: "/front"},
		{record: "migrated\nagent \"/r\" \"/recorded\" \"\" \"\"\n", configured: "/configured", want: "/recorded"},
	} {
		instance.Write(migration.RecordFile, test.record)
		instance.Write("master.cf", "proxymap unix - - n - 1 postraft_proxymap "+test.options+"\n")
		host, err := observe.ReadHost(t.Context(), observe.HostConfig{ConfigDir: instance.Dir, DataDir: test.configured, Client: stopped})
		adopttest.Must(t, err)
		if host.Agent.DataDir != test.want || host.AgentDataDir() != test.want {
			t.Errorf("%+v: got %q and %q", test, host.Agent.DataDir, host.AgentDataDir())
		}
	}
}
