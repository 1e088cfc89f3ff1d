package diff

import (
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
	"postraft/ops/internal/relay/adopted"
)

// TestParameterEdits_Order ensures that Postfix works after each edit: an override exists and a table is approved while it is needed.
func TestParameterEdits_Order(t *testing.T) {
	p := mustPlan(t, plan.Options{}, "virtual_mailbox_maps = hash:/v", "relay_domains = a, b", "smtp/inet/relocated_maps = hash:/r")
	wanted := p.Wanted(nil)
	wanted.Values["proxy_read_maps"] = ""
	wanted.Values["relay_domains"] = "a b"
	wanted.Values["virtual_mailbox_maps"] = "proxy:raft:v"
	wanted.Values["virtual/unix/virtual_mailbox_maps"] = "hash:/m/v"
	delete(wanted.Values, "smtp/inet/relocated_maps")
	commands := StepsConfig{}.commands(parameterEdits(p.Observed.Settings, wanted))
	adopttest.WantLines(t, "edits", commands, "-Pe virtual/unix/", "= proxy:raft:v", "-PX smtp/inet/", "proxy_read_maps")
}

// TestChange_FilesAfter ensures that temporary approvals also reach a service with a list of its own, and that a later run removes them.
func TestChange_FilesAfter(t *testing.T) {
	t.Parallel()
	instance := adopttest.NewPostfix(t)
	instance.Write("master.cf", "proxymap unix - - n - - proxymap\n  -o proxy_read_maps=proxy:hash:/own\n")
	before := instance.Host().Settings
	c := &Change{Record: adopted.ParseRecord(nil)}
	files, err := c.FilesAfter(t.Context(), before, nil, observe.Approvals{"proxy_read_maps": {"proxy:raft:t"}})
	adopttest.Must(t, err)
	for path, text := range files {
		instance.Write(filepath.Base(path), string(text))
	}
	during := instance.Host().Settings
	lists := []string{during.Value("proxy_read_maps"), during.Value("proxymap/unix/proxy_read_maps")}
	adopttest.WantLines(t, "approvals", lists, " proxy:raft:t", "proxy:hash:/own,proxy:raft:t")

	files, err = c.FilesAfter(t.Context(), during, nil, nil)
	adopttest.Must(t, err)
	if !files.Equal(rollout.Files{before.Path("main.cf"): before.MainCF, before.Path("master.cf"): before.MasterCF}) {
		t.Errorf("after the removal, the files are %q", files)
	}
}

// TestChange_AddFrontEnd ensures that a lost --standby returns, and that a new front end is tested without it.
func TestChange_AddFrontEnd(t *testing.T) {
	observed := adopttest.Settings(t, "service proxymap unix - - n - 1 postraft_proxymap -n proxymap")
	c := &Change{Record: adopted.ParseRecord(nil)}
	adopttest.Must(t, c.addFrontEnd(observed, &plan.FrontEnd{HasStandby: true, DataDir: "/a b"}, ""))
	adopttest.WantLines(t, "edits", StepsConfig{}.commands(c.Connect),
		"-n proxymap --standby --data-dir {/a b}'", "proxywrite-local/unix=", "proxywrite-local --standby --data-dir {/a b}'")
	adopttest.WantLines(t, "trial", StepsConfig{}.commands(c.Trial), "--passthrough proxywrite-local'")
}

// TestSteps_ManagedFiles ensures that the operator gets all lines for a template, and learns what stays local.
func TestSteps_ManagedFiles(t *testing.T) {
	t.Parallel()
	host := adopttest.NewPostfix(t, "# Ansible managed", "virtual_alias_maps = hash:/v", "transport_maps = proxy:raft:earlier",
		"relay_domains = example.com !/domains").Host()
	p, err := plan.ByHand(host, plan.Options{})
	adopttest.Must(t, err)
	steps, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll})
	adopttest.Must(t, err)
	adopttest.WantLines(t, "warnings", steps.Warnings, "main.cf is marked as managed")
	adopttest.WantLines(t, "list files", steps.ListFiles, "/domains in relay_domains")
	adopttest.WantLines(t, "template", steps.Template, "# main.cf", "proxy:raft:earlier", "proxy:raft:v",
		"# master.cf", "proxymap-local", "postraft_proxymap", "proxywrite-local", "postraft_proxymap")
	if !steps.Pending || steps.IsEmpty() {
		t.Error("the relay counts as migrated")
	}
}

// TestSettingLines ensures that a new list of aliases repeats the present ones, because only the last list counts.
func TestSettingLines(t *testing.T) {
	present := []api.Alias{{Name: "hash:/a", Table: "kept"}, {Name: "hash:/b", Table: "old"}}
	lines := settingLines([]observe.AgentSetting{{Name: "alias", Value: "hash:/b=new"}}, present)
	adopttest.WantLines(t, "lines", lines, "alias =", "hash:/a=kept", "hash:/b=new")
}
