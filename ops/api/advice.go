package api

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
)

// This file has the advice for operators. The HTTP API, the postraft command and the agent's status
// all show it.

// ForOperator classifies a non-nil err and fills in Error.Next, unless it is already set.
func ForOperator(err error) *Error {
	described := *Classify(err)
	described.Text = plainText(described.Text)
	if described.Next == "" {
		advice := errorAdvice(described.Reason, described.Subject)
		described.Next = joinClauses(outcomeOf(described.Reason), advice)
		described.Summary.Hint = cmp.Or(described.Summary.Hint, advice)
	}
	return &described
}

const nothingChanged = "nothing was changed"

// outcomeOf returns the reassurance that precedes the advice for a refused change, or "".
func outcomeOf(reason Reason) string {
	switch reason {
	case ReasonUndoConflict:
		return "nothing was undone"
	case ReasonUploadTimeout, ReasonConditionFailed, ReasonInvalidText, ReasonBadSnapshot, ReasonEmptyEntries, ReasonChangeLimit,
		ReasonEmptyAlias, ReasonProblems, ReasonDrift, ReasonAffectsOthers, ReasonMemoryBudget, ReasonRemovalLimit, ReasonFileFormat:
		return nothingChanged
	default:
		return ""
	}
}

// joinClauses joins two clauses, of which either may be empty.
func joinClauses(first, second string) string {
	if first == "" || second == "" {
		return first + second
	}
	return first + "; " + second
}

// NodeLeftError returns the error for a node that is no longer a member, with the steps to rejoin.
func NodeLeftError(kind Kind) *Error {
	return Errorf(kind, "this node has left its cluster or was removed").
		Because(ReasonNodeLeft).
		Advise("to rejoin, run on a member: postraft invite | ssh HOST postraft init --join - --switch-cluster; " +
			"if init did not set up this node, add --reset to its agent's flags for one start")
}

// fixedAdvice has the advice for the reasons that do not depend on a subject.
var fixedAdvice = map[Reason]string{
	ReasonUnavailable:     "see: postraft status",
	ReasonUploadTimeout:   "retry the request",
	ReasonFilePermission:  "run it as the owner of the file, or as root",
	ReasonJoinFailed:      `use an address that "postraft members" shows on a running member, and check that both nodes have the same secret`,
	ReasonUnknownMember:   "list the members with: postraft members",
	ReasonUnknownTable:    "list the tables with: postraft table list",
	ReasonOperatorOnly:    "run the command on a relay",
	ReasonAdminOnly:       "use a token created with --admin, or run the command on a relay",
	ReasonManagerOnly:     "use a token created with --write --manage, or run the command on a relay",
	ReasonInvalidToken:    "create one on a relay with: postraft token create NAME",
	ReasonUnknownToken:    "see: postraft token list",
	ReasonTokenTable:      "see: postraft token --help",
	ReasonModified:        "read it again and retry",
	ReasonHistoryTooShort: "list the versions that can be restored with: postraft history TABLE --json",
	ReasonUndoRename:      "see: postraft table rename",
	ReasonPatternTable:    "edit its rules and import them: postraft table import NAME FILE",
	ReasonSourceOwned:     "change the source instead, or use --force",
	ReasonFileOwned:       "change the file instead; if its host is down, repeat the command with --force",
	ReasonInvalidText:     "correct the text",
	ReasonBadSnapshot:     "if it is in an archive or compressed, unpack it first",
	ReasonEmptyEntries:    "correct them, or import with --force",
	ReasonChangeLimit:     "if the text is correct, import it with --force",
	ReasonEmptyAlias:      "add another recipient, or delete such aliases with --force",
	ReasonProblems:        "correct the change, or make it anyway with --force",
	ReasonDrift:           "copy each value of the table into its file, or write the value of the file with: postraft put",
	ReasonUpgradeNeeded:   "postraft members shows the version of each relay",

	ReasonJoinUnconfirmed:    "check the address and the firewall; to see whether this node has joined, run: postraft status",
	ReasonLeaveUnconfirmed:   "if the node has left, its agent exits; to check, run on another node: postraft members",
	ReasonMembersUnconfirmed: "to check, run: postraft members",
	ReasonTokensUnconfirmed:  "to check, run: postraft token list",
}

// errorAdvice returns what an operator should do about an error, or "" if there is no advice.
func errorAdvice(reason Reason, subject Subject) string {
	switch reason {
	case ReasonAffectsOthers:
		return "an operator, or a token without --domain, can make it"
	case ReasonMemoryBudget:
		return "send or request less at a time, or give the agent more memory"
	case ReasonTooManyRequests:
		return "close some of them, or use another relay"
	case ReasonTokenExists:
		return "revoke it first: postraft token revoke " + subject.Token
	case ReasonNoSuchChange:
		return fmt.Sprintf("see: postraft history %s KEY", subject.Table)
	case ReasonNewestEvicted:
		return fmt.Sprintf("to undo the newest change in the history, add --index %d", subject.Index)
	case ReasonResultEvicted:
		return fmt.Sprintf("to undo it together with all later changes, run: postraft table restore %s --at-version %d",
			subject.Table, subject.Index)
	case ReasonUndoCreate:
		return "if Postfix does not need it, run: postraft table drop " + subject.Table
	case ReasonUndoRestore:
		return fmt.Sprintf("for each table, run: postraft table restore NAME --at-version %d", subject.Index-1)
	case ReasonLooksLikeRules:
		return fmt.Sprintf("add --type %s (watch_file = TYPE:TABLE=FILE), or --force if they are keys", subject.Type)
	case ReasonEmptyText:
		return fmt.Sprintf("the command that wrote it may have failed; to create an empty table, run: "+
			"postraft table create %s --type %s", subject.Table, subject.Type)
	case ReasonRemovalLimit:
		return "--dry-run shows what would be deleted; if that is intended, use --force, or raise the limit: " + RaiseRemovalLimit(subject)
	case ReasonFileFormat:
		if subject.Format != nil {
			return subject.Format.Advice(spellQueryParameter)
		}
	}
	return fixedAdvice[reason]
}

// RaiseRemovalLimit returns the command that would allow an import with ReasonRemovalLimit.
func RaiseRemovalLimit(subject Subject) string {
	percent := "PERCENT"
	if subject.Percent > 0 {
		percent = fmt.Sprintf("%d%%", subject.Percent)
	}
	return fmt.Sprintf("postraft table set %s --max-removal %s", subject.Table, percent)
}

// spellQueryParameter spells an option for the HTTP API. The command and watched files parse files
// themselves, and give their own advice.
func spellQueryParameter(option, value string) string {
	// A plus sign, which joins columns, would arrive as a space.
	return fmt.Sprintf("the query parameter %s=%s", option, strings.ReplaceAll(url.QueryEscape(value), "%2C", ","))
}

// endsAfterFiveMinutes completes the advice for a warning about a past event, which stays although its cause is gone.
const endsAfterFiveMinutes = "this warning ends five minutes later, or when you run: systemctl restart postraft"

// warningAdvice returns what an operator should do about a warning, or "" if there is no advice.
func warningAdvice(w Warning) string {
	switch w.Kind {
	case WarnMemory:
		return "if that work is legitimate, give the agent more memory or raise max_memory; then run: systemctl restart postraft"
	case WarnTooManyRequests:
		return "find the client that opens them, or spread the clients over more tokens and relays; " + endsAfterFiveMinutes
	case WarnRejectedPeer:
		return "give that host the secret of this cluster, or block it; " + endsAfterFiveMinutes
	case WarnDiscarded:
		return "check whether recent changes are missing, and keep the agent's log; " +
			"this warning ends after a day, or when you run: systemctl restart postraft"
	case WarnRejoining:
		return "start the other members, or name one that runs: postraft join HOST"
	case WarnNoCluster:
		return "check that the members in join are reachable, and have a leader and the same secret"
	case WarnNoLeader:
		if w.isOneOfTwoVoters {
			return "start the other voter, or repair the network to it: systemctl start postraft; " + quorumLossAdvice(w)
		}
		return "start the other voters, or repair the network to them: systemctl start postraft; " + quorumLossAdvice(w)
	case WarnRefused:
		return "compare the secrets on both sides with: postraft keyring list; correct the file that is wrong, and run there: " +
			"systemctl reload postraft; but if the other side was reinstalled, keep this node's secret and data: " + quorumLossAdvice(w)
	case WarnQuorumAtRisk:
		return fmt.Sprintf("restart %s, or remove each one that is permanently down: postraft remove NAME",
			strings.Join(w.Nodes, ", "))
	case WarnMissingTable:
		return missingTableAdvice(w)
	case WarnDeniedTable:
		if w.ConfigDir == "" { // The agent has its own sockets, and its own list of approved tables.
			return "make that change; then run: systemctl restart postraft"
		}
		return "make that change in main.cf; then run: " + postfixReloadCommand(w.ConfigDir)
	case WarnEviction:
		return evictionAdvice(w)
	case WarnWatchedFile:
		return "update the file as well"
	case WarnReloadNeeded:
		return "once the mirror is written, which takes a second or two, run there: postfix reload"
	case WarnDeferred:
		return "once lookups work again, run: " + postfixReloadCommand(w.ConfigDir)
	}
	return ""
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

// plainText tidies the text of an error for a person. Each layer that wraps an error may name its class again, and those of package
// context speak of Go instead of the request.
func plainText(text string) string {
	text = strings.NewReplacer(context.DeadlineExceeded.Error(), "timed out", context.Canceled.Error(), "interrupted").Replace(text)
	var kept []string
	for clause := range strings.SplitSeq(text, ": ") {
		isRepeated := len(kept) > 0 && clause == kept[len(kept)-1] || namesClass(clause) && slices.Contains(kept, clause)
		if !isRepeated {
			kept = append(kept, clause)
		}
	}
	return strings.Join(kept, ": ")
}

// namesClass reports whether a clause is the text of one of errorClasses.
func namesClass(clause string) bool {
	for _, class := range errorClasses {
		if clause == class.err.Error() {
			return true
		}
	}
	return false
}
