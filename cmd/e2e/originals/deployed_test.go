package originals

// Once "postraft apply" has deployed a table, the table belongs to a directory, and the next deployment would refuse to revert a merge. For
// such a table, this rule replaces the merge of an unattended run:
//
//   - Without --repair, adopt leaves the raft table as it is. If the text has a new line, it says to copy that into the directory.
//
// The status keeps reporting the edit, and a repair merges it, as the rules in rules_test.go demand of any table.

import (
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing/fstest"

	"postraft/cmd/internal/kit"
)

// deploymentScripts returns the fixed histories of a site with deployments.
func deploymentScripts() []script {
	var all []script
	for _, k := range kinds() {
		// The first edit waits for the repair. The second is copied into the directory, after which nothing is left to merge.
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

// deployLastLine follows the advice to copy an edited line into the directory.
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
	rt.refreshRaftTable(rt.relay)
}

// checkDeployedKept checks the rule of this file. after is the raft table after a run without --repair, and output is that of the run.
func (rt *relayTable) checkDeployedKept(after entries, output string) {
	if !maps.Equal(rt.inRaft, after) {
		rt.failf("adopt has changed a deployed table to %v", after)
	}
	advice := rt.adviceToDeploy(output)
	for _, key := range differingKeys(rt.lastMerged, rt.source()) {
		isMissed := rt.mustMerge(key) && after[key] != rt.source()[key]
		if isMissed && !strings.Contains(advice, strconv.Quote(key)) {
			rt.failf("adopt does not say to deploy %s: %q", key, advice)
		}
	}
}

// adviceToDeploy returns the warning that the edit of the source was not merged, or "" if the output has none.
func (rt *relayTable) adviceToDeploy(output string) string {
	return regexp.MustCompile(regexp.QuoteMeta(rt.sourcePath()) + ` is NOT merged.*into the deployed directory`).FindString(output)
}
