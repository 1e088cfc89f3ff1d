package originals

// This file has the steps in which "postraft apply" deploys a table. The rules for a deployed table are those for any other,
// except that adopt merges an edit only after postmap.

import (
	"testing/fstest"

	"postraft/cmd/internal/kit"
)

// deploymentScripts returns the fixed histories of a site with deployments.
func deploymentScripts() []script {
	var all []script
	for _, k := range kinds() {
		// The first edit is merged. The second is copied into the directory, after which nothing is left to merge.
		all = append(all, script{kind: k.name, steps: map[phase][]string{
			beforeMerge:     {"deploy", "add a line"},
			beforeLastMerge: {"add a line", "deploy the last line"},
		}})
	}
	return all
}

func canDeploy(rt *relayTable) bool {
	return rt.mayBeDeployed && rt.isMigrated && len(rt.inRaft) > 0
}

func canDeployLastLine(rt *relayTable) bool {
	return canDeploy(rt) && hasLines(rt)
}

// deploy applies a directory that was exported from the raft table.
func deploy(rt *relayTable) {
	rt.deployEntries(rt.inRaft)
}

// deployLastLine copies an edited line into the directory.
func deployLastLine(rt *relayTable) {
	rt.deployEntries(rt.inRaft.with(rt.lastKey(), rt.text[rt.lastKey()]))
}

func (rt *relayTable) deployEntries(content entries) {
	name := rt.table
	if rt.hasRules {
		name += ".cidr"
	}
	var text string
	for _, key := range content.sortedKeys() {
		text += key + " " + content[key] + "\n"
	}
	// The deployment is forced, because a history also has steps such as "put".
	_, err := rt.relay.admin.Apply(rt.t.Context(), fstest.MapFS{name: {Data: []byte(text)}}, []string{name}, true)
	kit.Must(rt.t, err)
	rt.isDeployed = true
	rt.recordWrites(byApply)
}

// finishDeployedEdits runs postmap on the texts of a relay's deployed tables.
func (s *site) finishDeployedEdits(r *relay) {
	if !s.hasDeployments {
		return
	}
	for _, rt := range r.tables {
		if rt.isDeployed && canBuild(rt) {
			rt.takeNamedStep("postmap")
		}
	}
	s.observeStatus(r)
}
