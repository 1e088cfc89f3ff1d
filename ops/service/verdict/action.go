package verdict

// This file says what to do about a group of warnings with one cause. People type what it says, so the harmless step comes first. A
// command follows a colon, and ends at a semicolon or with the text.

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"postraft/ops/api"
)

// action returns the advice for a group of a status. It is never empty.
func (g *group) action(status api.Status) string {
	main := g.warnings[0]
	fault, hasFault := g.firstOfKind(api.WarnFault)
	switch {
	case g.origin.Kind == api.OriginDisk:
		return fmt.Sprintf("free some space on %s, or repair its disk if that is not full; the agent then recovers automatically",
			cmp.Or(g.origin.Name, status.Name))
	case hasFault && main.Kind != api.WarnRefused:
		return fmt.Sprintf("%s; %s then recovers automatically; to watch it, run: postraft members",
			cmp.Or(fault.Advice, "correct that"), strings.Join(fault.Nodes, " and "))
	case main.Kind == api.WarnNoLeader && len(status.Voters) > 1 && len(status.Failed) == 0:
		_, port, _ := net.SplitHostPort(status.Address)
		return fmt.Sprintf("all nodes seem to run, so check that no firewall blocks port %s between them; "+
			"to see whom this node cannot reach, read the agent's log: journalctl -u postraft", port)
	case main.Kind == api.WarnTask && main.Setting == "config":
		return "correct the settings; then run: systemctl reload postraft"
	case main.Kind == api.WarnDisconnected && g.has(isBrokenMigration) && main.Advice != "":
		migration := g.warnings[slices.IndexFunc(g.warnings, isBrokenMigration)]
		return migration.Advice + "; or, " + main.Advice
	case main.Action() != "":
		return main.Action()
	case g.origin.Kind == api.OriginDatabase:
		return "repair the database, or the settings of its tables; to test that, run: postraft source sync " + main.Table
	case g.origin.Kind == api.OriginLeader:
		return "check the network to the other nodes: postraft members"
	default:
		return main.StatusAction()
	}
}
