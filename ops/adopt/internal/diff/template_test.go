package diff

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// These tests cover the lines that the operator copies into a template, or into postraft.cf.

// TestSteps_ManagedFiles checks the preview for a partly migrated relay whose main.cf is written by a tool such as Ansible.
func TestSteps_ManagedFiles(t *testing.T) {
	t.Parallel()
	instance := adopttest.NewPostfix(t,
		"# Ansible managed",
		"virtual_alias_maps = hash:/virtual",
		"transport_maps = proxy:raft:earlier",
		"relay_domains = example.com !/domains")
	p, err := plan.New(instance.Host(), plan.Options{})
	adopttest.Must(t, err)
	steps, err := ByHand(t.Context(), p, p.Shared(), StepsConfig{Approved: adopttest.ApproveAll})
	adopttest.Must(t, err)

	t.Run("it warns that the tool will undo the change", func(t *testing.T) {
		adopttest.WantList(t, "warnings", steps.Warnings, []string{
			instance.Dir + `/main.cf is marked as managed by another tool ("# Ansible managed"), ` +
				"which will undo this change unless its template gets it too",
		})
	})
	t.Run("the template gets the lines of this migration and of earlier ones", func(t *testing.T) {
		adopttest.WantList(t, "template", steps.Template, []string{
			"# main.cf",
			"transport_maps = proxy:raft:earlier",
			"virtual_alias_maps = proxy:raft:virtual",
			"# master.cf",
			"proxymap-local unix - - n - - proxymap -n proxymap",
			"proxymap unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local --standby",
			"proxywrite-local unix - - n - 1 proxymap -n proxywrite",
			"proxywrite unix - - n - 1 postraft_proxymap -n proxywrite --passthrough proxywrite-local --standby",
		})
	})
	t.Run("it names the plain list that stays local", func(t *testing.T) {
		adopttest.WantList(t, "list files", steps.ListFiles, []string{"/domains in relay_domains"})
	})
	t.Run("the relay does not count as migrated", func(t *testing.T) {
		adopttest.WantEqual(t, "Pending", steps.Pending, true)
		adopttest.WantEqual(t, "IsEmpty", steps.IsEmpty(), false)
	})
}

// TestSettingLines ensures that a new list of aliases repeats those that it does not replace. In postraft.cf, only the last list counts.
func TestSettingLines(t *testing.T) {
	present := []api.Alias{{Name: "hash:/a", Table: "kept"}, {Name: "hash:/b", Table: "old"}}
	added := []observe.AgentSetting{{Name: "alias", Value: "hash:/b=new"}}
	adopttest.WantList(t, "lines", settingLines(added, present), []string{
		"alias =",
		"    hash:/a=kept",
		"    hash:/b=new",
	})
}
