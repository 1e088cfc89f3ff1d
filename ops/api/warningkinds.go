package api

// This file is the catalog of warnings. Each kind is a constant and a row of warningSpecs, which has its effect on mail, the advice for an
// operator, and the console's wording. The code that finds a condition only fills in the facts of a Warning.
//
// For example, a Warning of the kind WarnNoLeader has the text "no leader: writes fail". By its row, "postraft status" adds that mail to
// existing recipients is accepted, and advises starting the other voters. The console says "Too few relays are reachable, so changes
// cannot be saved."

import (
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
)

// A WarningKind identifies the condition that a Warning reports.
type WarningKind int

// The kinds of warnings. They are not sent to clients, so their values may change.
const (
	// WarnCluster, WarnFault and WarnFrontEnd pass on a message from a lower package.
	WarnCluster  WarningKind = iota + 1 // about certificates or a second cluster
	WarnFault                           // the leader has found Nodes faulty
	WarnFrontEnd                        // about the connection to Postfix

	WarnRejoining    // the node has discarded its data and waits for its cluster
	WarnNoCluster    // the node has not joined a cluster yet
	WarnNoLeader     // no leader is known
	WarnDisk         // the node cannot write to its disk
	WarnDiscarded    // the node has recently discarded its data automatically
	WarnUnreachable  // Nodes are down
	WarnQuorumAtRisk // one more failure loses quorum, because Nodes are down
	WarnFewVoters    // there are fewer Voters than configured
	WarnRejectedPeer // a connection from outside the cluster was rejected
	WarnTables       // about the memory or the freshness of the tables
	WarnMissingTable // Postfix looks up Table, which does not exist
	WarnTask         // a background task fails
	WarnSecretFile   // the secret file contains a key that was removed
	WarnAdoptedFile  // the configuration of Nodes, or the original file of Table, differs from its migration
	WarnDeferred     // the Postfix instance in ConfigDir may still answer from cached failures

	WarnMemory          // work has recently been refused for lack of memory; the details are in Cause
	WarnTooManyRequests // requests have recently been refused with status 429; the details are in Cause

	WarnStale       // the reply may lack recent changes
	WarnWatchedFile // a watched file will overwrite a change of Table
	WarnSourceOwned // a source will overwrite a change of Table

	WarnStaleTable   // Table may lack recent changes; without a Table all may, and Cause lists them
	WarnStaleRejects // a table is stale, and Postfix still rejects unknown recipients; the text includes advice

	WarnRefused     // Nodes are running, but do not share a secret or a CA with this node
	WarnDeniedTable // Postfix requests a table that it may not open; the table and the advice are in Cause

	WarnReloadNeeded    // a change of Table takes effect on Nodes only after a reload of Postfix
	WarnMirrorNotLoaded // Postfix has not been reloaded since mirrors changed; their paths are in Cause

	WarnEviction // a change deletes other entries of Table, which is full; Version is its index, or 0 in a dry run

	WarnCachedRejection  // smtpd(8) may still reject an address that a change of Table has made valid
	WarnNotOnlyAliases   // a replacement changes Table, which Postfix uses for something other than aliases
	WarnUnknownParameter // the query has a parameter that was ignored
	WarnFlawedEntry      // a change writes an entry whose syntax does not suit the use of Table, or whose recipient looks mistyped
	WarnRecipientStays   // after a replacement, aliases that it cannot change still lead to the old recipient
	WarnRevertedEdit     // a restore of Table reverts edits of a migrated file on Nodes

	WarnFallback // the fallback copy in Table is in use or unusable, or Table fails without one; the text may include advice
	WarnSettings // a line of postraft.cf probably does not do what was meant; the text includes advice

	WarnDisconnected // the lookups of the Postfix instance in ConfigDir do not reach this agent, which is in Nodes

	warningKindEnd // must stay last
)

// A warningSpec says how the warnings of one kind are reported. Every field is optional.
type warningSpec struct {
	impact   Impact               // the usual effect on mail; empty if it is not known
	impactOf func(Warning) Impact // replaces impact if the effect depends on the facts

	// advice is a clause that says what an operator should do. It follows the text wherever an operator reads the warning.
	advice func(Warning) string

	// statusAdvice is for a kind without advice. It appears only where "postraft status" lists the steps for each problem.
	statusAdvice func(Warning) string

	consoleText   func(Warning) string // a clause that replaces a text which only an operator would understand
	consoleAdvice string               // a sentence that follows the text; it must not need a shell
}

// endsAfterFiveMinutes completes the advice for a warning about a past event, which stays although its cause is gone.
const endsAfterFiveMinutes = "this warning ends five minutes later, or when you run: systemctl restart postraft"

var warningSpecs = map[WarningKind]warningSpec{
	// The node and its cluster.
	WarnCluster: {
		consoleText: fixed("there is a problem with a certificate, or with relays that belong to another cluster"),
	},
	WarnFault: {
		impact:      ImpactNone,
		consoleText: fixed("one of the relays is unhealthy"),
	},
	WarnRejoining: {
		advice: fixed("start the other members, or name one that runs: postraft join HOST"),
	},
	WarnNoCluster: {
		advice: fixed("check that the members in join are reachable, and have a leader and the same secret"),
	},
	WarnNoLeader: {
		impact:      ImpactOutdated,
		advice:      noLeaderAdvice,
		consoleText: fixed("too few relays are reachable, so changes cannot be saved"),
	},
	WarnRefused: {
		impact: ImpactOutdated,
		advice: func(w Warning) string {
			return "compare the secrets on both sides with: postraft keyring list; correct the file that is wrong, and run there: " +
				"systemctl reload postraft; but if the other side was reinstalled, keep this node's secret and data: " + quorumLossAdvice(w)
		},
		consoleText: func(w Warning) string {
			return "the secret or certificate of this relay does not match that of " + strings.Join(w.Nodes, ", ")
		},
	},
	WarnDisk: {impact: ImpactOutdated},
	WarnDiscarded: {
		impact: ImpactNone,
		advice: fixed("check whether recent changes are missing, and keep the agent's log; " +
			"this warning ends after a day, or when you run: systemctl restart postraft"),
	},
	WarnUnreachable: {
		impact: ImpactNone,
		statusAdvice: func(w Warning) string {
			return fmt.Sprintf("on %s, run: systemctl start postraft; if that does not help, check the firewall, "+
				"and read the log there: journalctl -u postraft; if that host is gone permanently, run here: postraft remove %s",
				strings.Join(w.Nodes, " and "), w.Nodes[0])
		},
		consoleText: func(w Warning) string {
			return "unreachable relays: " + strings.Join(w.Nodes, ", ")
		},
	},
	WarnQuorumAtRisk: {
		impact: ImpactNone,
		advice: func(w Warning) string {
			return fmt.Sprintf("restart %s, or remove each one that is permanently down: postraft remove NAME", strings.Join(w.Nodes, ", "))
		},
		consoleText: fixed("if one more relay fails, changes cannot be saved"),
	},
	WarnFewVoters: {
		impact:       ImpactNone,
		statusAdvice: fixed("wait for a non-voter to catch up, or correct its fault; to see them, run: postraft members"),
		consoleText:  fixed("fewer relays confirm changes than are configured"),
	},
	WarnRejectedPeer: {
		impact: ImpactNone,
		advice: fixed("give that host the secret of this cluster, or block it; " + endsAfterFiveMinutes),
	},

	// The agent.
	WarnSettings: {
		statusAdvice: fixed("correct that line; then run: systemctl reload postraft"),
	},
	WarnSecretFile: {impact: ImpactNone},
	WarnTask: {
		impactOf:     taskImpact,
		statusAdvice: taskAdvice,
	},
	WarnMemory: {
		impact: ImpactNone,
		advice: fixed("if that work is legitimate, give the agent more memory or raise max_memory; then run: systemctl restart postraft"),
	},
	WarnTooManyRequests: {
		impact: ImpactNone,
		advice: fixed("find the client that opens them, or spread the clients over more tokens and relays; " + endsAfterFiveMinutes),
	},

	// Postfix.
	WarnFrontEnd: {
		consoleText: fixed("the configuration of Postfix on this relay needs an update"),
	},
	WarnMissingTable: {
		impact: ImpactDeferred,
		advice: missingTableAdvice,
	},
	WarnDeniedTable: {
		impact: ImpactDeferred,
		advice: deniedTableAdvice,
	},
	WarnDeferred: {
		advice: func(w Warning) string {
			return "once lookups work again, run: " + postfixReloadCommand(w.ConfigDir)
		},
	},
	WarnMirrorNotLoaded: {impact: ImpactOutdated},
	WarnDisconnected:    {},
	WarnAdoptedFile:     {},

	// The tables and their sources.
	WarnTables: {},
	WarnStaleTable: {
		statusAdvice: fixed("repair the source of the table; to see its state, run: postraft source list"),
	},
	WarnStaleRejects: {
		impact:      ImpactRejected,
		consoleText: fixed("this relay may reject recipients that were added recently"),
	},
	WarnFallback: {
		impactOf:     fallbackImpact,
		statusAdvice: fixed("repair the server that the mail log names"),
	},

	// The reply to a request.
	WarnWatchedFile: {
		advice:        fixed("update the file as well"),
		consoleText:   withArticle,
		consoleAdvice: "Make changes in the file.",
	},
	WarnSourceOwned: {
		consoleText:   withArticle,
		consoleAdvice: "Change the source instead.",
	},
	WarnReloadNeeded: {
		advice: fixed("once the mirror is written, which takes a second or two, run there: postfix reload"),
	},
	WarnEviction:         {advice: evictionAdvice},
	WarnStale:            {},
	WarnCachedRejection:  {},
	WarnNotOnlyAliases:   {},
	WarnUnknownParameter: {},
	WarnFlawedEntry:      {},
	WarnRecipientStays:   {},
	WarnRevertedEdit:     {},
}

// fixed returns a text that is the same for every warning of a kind.
func fixed(text string) func(Warning) string {
	return func(Warning) string { return text }
}

// withArticle completes a text that starts with a noun, such as "table virtual is synchronized from a source".
func withArticle(w Warning) string {
	return "the " + w.Text
}

// taskImpact returns the impact of a background task that fails, by its setting in postraft.cf.
func taskImpact(w Warning) Impact {
	switch w.Setting {
	case "proxymap_socket":
		return ImpactDeferred
	case "proxywrite_socket", "postfix_config", "mirror":
		return ImpactUnknown
	default:
		return ImpactNone // If a source or a watched file leaves its table stale, that has a warning of its own.
	}
}

func taskAdvice(w Warning) string {
	if w.Setting == "source" && w.Table != "" {
		return "repair the source; to test that, run: postraft source sync " + w.Table
	}
	return "remove that cause; the agent then tries again"
}

// fallbackImpact tells the two warnings about fallback copies apart. The warning without a table lists the copies that are answering for
// their servers. A warning with a table is about a copy that is not needed yet.
func fallbackImpact(w Warning) Impact {
	if w.Table == "" {
		return ImpactNewDeferred
	}
	return ImpactNone
}

func noLeaderAdvice(w Warning) string {
	if w.isOneOfTwoVoters {
		return "start the other voter, or repair the network to it: systemctl start postraft; " + quorumLossAdvice(w)
	}
	return "start the other voters, or repair the network to them: systemctl start postraft; " + quorumLossAdvice(w)
}

func deniedTableAdvice(w Warning) string {
	if w.ConfigDir == "" { // The agent has its own sockets, and its own list of approved tables.
		return "make that change; then run: systemctl restart postraft"
	}
	return "make that change in main.cf; then run: " + postfixReloadCommand(w.ConfigDir)
}

func evictionAdvice(w Warning) string {
	advice := fmt.Sprintf("to remove the limit: postraft table set %s --max-entries 0", w.Table)
	if w.Version != 0 {
		advice += fmt.Sprintf("; to revert this change: postraft undo --index %d", w.Version)
	}
	return advice
}

func quorumLossAdvice(w Warning) string {
	if w.isOneOfTwoVoters {
		return "only if the other voter has lost its data or will never return, continue without it: " +
			"systemctl stop postraft && postraft recover --yes && systemctl start postraft"
	}
	return "if quorum is lost permanently, see DISASTER RECOVERY in postraft-operations(7)"
}

func missingTableAdvice(w Warning) string {
	switch {
	case w.RenamedTo != "":
		return fmt.Sprintf("it was renamed: write proxy:%s:%s in main.cf, or run: postraft table rename %s %s",
			dict.RaftType, w.RenamedTo, w.RenamedTo, w.Table)
	case w.Version != 0:
		return fmt.Sprintf("restore it with: postraft table restore %s --at-version %d", w.Table, w.Version)
	default:
		// Sources refill their tables by themselves, so the tables that exist do not tell a rebuild from a mistake.
		return fmt.Sprintf("correct its name in main.cf, or create it with: postraft table import %s FILE; "+
			"only if you are rebuilding the cluster, replace all tables instead: postraft snapshot restore FILE", w.Table)
	}
}

func postfixReloadCommand(configDir string) string {
	if configDir == "/etc/postfix" {
		return "postfix reload"
	}
	return "postfix -c " + tablefile.ShellQuote(configDir) + " reload"
}
