package api

// This file is the catalog of the reasons for which a request fails. Each reason is a constant and a row of reasonSpecs. The HTTP API,
// the postraft command and the console all take their advice from that row.
//
// For example, the row of ReasonProblems has the kind BadData, so a command exits with 65, and the HTTP status is 422 (see kindSpecs).
// An operator reads "nothing was changed; correct the change, or make it anyway with --force" after the text of the error. The console
// adds "Nothing was saved." instead, because its users have no shell.

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"strings"

	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/tables/opresult"
)

// A Reason identifies a specific failure within a Kind. Front ends choose their advice by it.
type Reason int

// The reasons. They are not sent to clients, so their values may change.
const (
	ReasonNone Reason = iota

	ReasonUnavailable    // the node cannot serve the request at the moment
	ReasonUploadTimeout  // the body of the request stalled
	ReasonFilePermission // a local file cannot be accessed
	ReasonJoinFailed     // no member at the given addresses has accepted the node
	ReasonUnknownMember
	ReasonUnknownTable

	ReasonMemoryBudget    // the node has no memory for the request
	ReasonTooManyRequests // the token or the node has too many requests in progress

	ReasonOperatorOnly // no token allows the request
	ReasonAdminOnly    // the request needs a token with Admin
	ReasonManagerOnly  // the request needs a token with Manage
	ReasonInvalidToken // the token is missing, wrong, expired or revoked
	ReasonUnknownToken // the token to revoke does not exist
	ReasonTokenExists  // Subject.Token is taken
	ReasonTokenTable   // the table of tokens cannot be edited like this

	ReasonAffectsOthers // the change of a token with domains would affect other domains or the relay

	ReasonModified        // the entry or table was modified since the caller read it
	ReasonConditionFailed // the condition of a change in a batch does not hold
	ReasonUndoConflict    // an entry was modified again after the change to undo
	ReasonUndoOvertaken   // a later change depends on the change to undo
	ReasonHistoryTooShort // the history does not reach back far enough
	ReasonNewestEvicted   // the newest change of a key may be evicted; Subject.Index is the newest left
	ReasonResultEvicted   // only a restore of Subject.Table at Subject.Index can revert the change
	ReasonNoSuchChange    // the history of a key in Subject.Table lacks the change
	ReasonUndoCreate      // the change to undo created Subject.Table
	ReasonUndoRename      // the change to undo renamed a table
	ReasonUndoRestore     // the change Subject.Index restored several tables

	ReasonPatternTable   // single entries of a pattern table cannot be changed
	ReasonSourceOwned    // Subject.Table is synchronized from a source
	ReasonFileOwned      // Subject.Table is imported from a watched file
	ReasonInvalidText    // a source text has errors
	ReasonFileFormat     // a file cannot be read without one of the options in Subject.Format
	ReasonBadSnapshot    // a snapshot file is damaged
	ReasonLooksLikeRules // the keys look like rules for a table of Subject.Type
	ReasonEmptyEntries   // an import adds empty keys or values
	ReasonEmptyText      // an import would create Subject.Table from an empty text
	ReasonRemovalLimit   // an import exceeds the max-removal of Subject.Table
	ReasonChangeLimit    // an import exceeds the caller's own max-change
	ReasonEmptyAlias     // a replacement would leave an alias without recipients
	ReasonUpgradeNeeded  // some nodes are too old for the change
	ReasonProblems       // the change would break mail, and the policy of Subject.Table is to refuse that
	ReasonDrift          // the files of an apply conflict with the changes of others

	// These say how to check a command whose outcome is unknown.
	ReasonJoinUnconfirmed
	ReasonLeaveUnconfirmed
	ReasonMembersUnconfirmed // a removal or a transfer of the leadership
	ReasonTokensUnconfirmed

	// These say why an agent is not running.
	ReasonAgentFailed  // it has exited with the error that the text quotes
	ReasonNodeConflict // another agent has the same node name or node ID
	ReasonNodeLeft     // its node has left the cluster, or was removed

	reasonCount // must stay last
)

// A reasonSpec says how the errors with one reason are recognized and reported. Only the kind is required.
type reasonSpec struct {
	reason     Reason // ReasonNone in a row that only gives a sentinel its kind
	kind       Kind   // decides the exit code and the HTTP status
	httpStatus int    // replaces the status of the kind

	// sentinel is the error by which a package that cannot import this one reports the reason.
	sentinel error

	// summary is the short form of an error that wraps the sentinel, for a terminal.
	summary Summary

	outcome string               // a clause that says what has become of the change
	advice  func(Subject) string // a clause that says what an operator should do

	consoleAdvice string // sentences that follow the text of the error; they must not need a shell
	consoleText   string // sentences that replace a text which only an operator would understand
}

// Phrases that several rows share.
const (
	nothingChanged    = "nothing was changed"
	unpackFirst       = "if it is in an archive or compressed, unpack it first"
	recentHistoryOnly = "The history only contains recent changes."

	// AskAdministrator is the console's advice for a failure that needs an operator.
	AskAdministrator = "Contact your mail administrator."
)

// reasonSpecs has a row for each reason. Classify takes the first row whose sentinel matches, so a sentinel must precede every sentinel
// that it wraps: opresult.ErrUndoCreate comes before clustererr.ErrRefused. If a reason has several sentinels, its first row has the advice.
var reasonSpecs = []reasonSpec{
	// The refusals of package tables.
	{
		reason:   ReasonRemovalLimit,
		kind:     BadData,
		sentinel: opresult.ErrRemovalLimit,
		outcome:  nothingChanged,
		advice: func(s Subject) string {
			return "--dry-run shows what would be deleted; if that is intended, use --force, or raise the limit: " + RaiseRemovalLimit(s)
		},
	},
	{
		reason:        ReasonEmptyAlias,
		kind:          BadData,
		sentinel:      opresult.ErrEmptyAlias,
		outcome:       nothingChanged,
		advice:        always("add another recipient, or delete such aliases with --force"),
		consoleAdvice: "Enter a replacement address, or confirm that those aliases will be deleted.",
	},
	{
		reason:   ReasonEmptyEntries,
		kind:     BadData,
		sentinel: opresult.ErrEmptyEntries,
		outcome:  nothingChanged,
		advice:   always("correct them, or import with --force"),
	},
	{
		reason:   ReasonEmptyText,
		kind:     BadData,
		sentinel: opresult.ErrNothing,
		advice: func(s Subject) string {
			return fmt.Sprintf("the command that wrote it may have failed; to create an empty table, run: "+
				"postraft table create %s --type %s", s.Table, s.Type)
		},
	},
	{
		reason:        ReasonUpgradeNeeded,
		kind:          Refused,
		sentinel:      opresult.ErrUpgradeNeeded,
		advice:        always("postraft members shows the version of each relay"),
		consoleAdvice: AskAdministrator,
	},
	{
		reason:   ReasonUndoCreate,
		kind:     Refused,
		sentinel: opresult.ErrUndoCreate,
		advice: func(s Subject) string {
			return "if Postfix does not need it, run: postraft table drop " + s.Table
		},
		consoleAdvice: "Only your mail administrator can delete a table.",
	},
	{
		reason:        ReasonUndoRename,
		kind:          Refused,
		sentinel:      opresult.ErrUndoRename,
		advice:        always("see: postraft table rename"),
		consoleAdvice: "Only your mail administrator can rename a table.",
	},
	{
		reason:   ReasonUndoRestore,
		kind:     Refused,
		sentinel: opresult.ErrUndoRestore,
		advice: func(s Subject) string {
			return fmt.Sprintf("for each table, run: postraft table restore NAME --at-version %d", s.Index-1)
		},
		consoleAdvice: "Only your mail administrator can restore them.",
	},
	{
		reason:   ReasonNewestEvicted,
		kind:     NotFound,
		sentinel: opresult.ErrNewestEvicted,
		advice: func(s Subject) string {
			return fmt.Sprintf("to undo the newest change in the history, add --index %d", s.Index)
		},
		consoleAdvice: recentHistoryOnly,
	},
	{
		reason:   ReasonResultEvicted,
		kind:     NotFound,
		sentinel: opresult.ErrResultEvicted,
		advice: func(s Subject) string {
			return fmt.Sprintf("to undo it together with all later changes, run: postraft table restore %s --at-version %d",
				s.Table, s.Index)
		},
		consoleAdvice: recentHistoryOnly,
	},
	{kind: Denied, sentinel: opresult.ErrOtherDomain},
	{
		reason:   ReasonModified,
		kind:     Changed,
		sentinel: opresult.ErrChanged,
		advice:   always("read it again and retry"),
	},
	{
		reason:        ReasonHistoryTooShort,
		kind:          NotFound,
		sentinel:      opresult.ErrForgotten,
		advice:        always("list the versions that can be restored with: postraft history TABLE --json"),
		consoleAdvice: recentHistoryOnly,
	},
	{
		reason:   ReasonNoSuchChange,
		kind:     NotFound,
		sentinel: opresult.ErrNoChange,
		advice: func(s Subject) string {
			return fmt.Sprintf("see: postraft history %s KEY", s.Table)
		},
	},

	// The errors of the cluster and of its state machine.
	{
		reason:   ReasonUnknownMember,
		kind:     NotFound,
		sentinel: clustererr.ErrNoMember,
		advice:   always("list the members with: postraft members"),
		summary:  Summary{Cause: "the cluster has no member with that name"},
	},
	{kind: Refused, sentinel: clustererr.ErrRefused},
	{reason: ReasonRemovalLimit, kind: BadData, sentinel: fsm.ErrTooMuch},
	{kind: Exists, sentinel: fsm.ErrExists},
	{
		reason:   ReasonBadSnapshot,
		kind:     BadData,
		sentinel: fsm.ErrBadSnapshot,
		outcome:  nothingChanged,
		advice:   always(unpackFirst),
		summary: Summary{
			Cause: "the file is damaged, or is not a snapshot",
			Hint:  `give a file that "postraft snapshot save" has written; ` + unpackFirst,
		},
	},

	// The general errors, which many of the errors above wrap.
	{kind: UnknownOutcome, sentinel: dict.ErrUnknownOutcome},
	{
		reason:   ReasonUnknownTable,
		kind:     NoTable,
		sentinel: dict.ErrNoTable,
		advice:   always("list the tables with: postraft table list"),
		summary:  Summary{Cause: "there is no table with that name"},
	},
	{
		reason:      ReasonMemoryBudget,
		kind:        Full,
		sentinel:    budget.ErrExhausted,
		outcome:     nothingChanged,
		advice:      always("send or request less at a time, or give the agent more memory"),
		consoleText: "This is too large for the memory of this relay, and nothing was saved. Try a smaller part, or try again later.",
	},
	{kind: Full, sentinel: dict.ErrFull},
	{
		reason:   ReasonUnavailable,
		kind:     Retry,
		sentinel: dict.ErrRetry,
		advice:   always("see: postraft status"),
	},
	{
		reason:        ReasonPatternTable,
		kind:          Config,
		sentinel:      dict.ErrReadOnly,
		advice:        always("edit its rules and import them: postraft table import NAME FILE"),
		consoleAdvice: "Use “Edit rules” on the table's page.",
	},
	{kind: Config, sentinel: dict.ErrConfig},
	{kind: BadData, sentinel: dict.ErrBadSource},
	{reason: ReasonUnavailable, kind: Retry, sentinel: context.DeadlineExceeded},
	{reason: ReasonUnavailable, kind: Retry, sentinel: context.Canceled},
	{
		reason:   ReasonFilePermission,
		kind:     Denied,
		sentinel: fs.ErrPermission,
		advice:   always("run it as the owner of the file, or as root"),
	},

	// Changes that the service refuses.
	{
		reason:  ReasonConditionFailed,
		kind:    Changed,
		outcome: nothingChanged,
	},
	{
		reason:        ReasonUndoConflict,
		kind:          Changed,
		outcome:       "nothing was undone",
		consoleAdvice: "Nothing was undone.",
	},
	{
		reason:        ReasonUndoOvertaken,
		kind:          Changed,
		outcome:       "nothing was undone",
		consoleAdvice: "Nothing was undone. Undo the later change first, which you find in the history of that address.",
	},
	{
		reason:  ReasonDrift,
		kind:    Changed,
		outcome: nothingChanged,
		advice:  always("copy each value of the table into its file, or write the value of the file with: postraft put"),
	},
	{
		reason:        ReasonSourceOwned,
		kind:          Refused,
		advice:        always("change the source instead, or use --force"),
		consoleAdvice: "Change the source instead.",
	},
	{
		reason:        ReasonFileOwned,
		kind:          Refused,
		advice:        always("change the file instead; if its host is down, repeat the command with --force"),
		consoleAdvice: "Change the file instead.",
	},
	{
		reason:        ReasonProblems,
		kind:          BadData,
		outcome:       nothingChanged,
		advice:        always("correct the change, or make it anyway with --force"),
		consoleAdvice: "Nothing was saved.",
	},
	{
		reason:  ReasonChangeLimit,
		kind:    BadData,
		outcome: nothingChanged,
		advice:  always("if the text is correct, import it with --force"),
	},

	// Texts that cannot be imported.
	{
		reason:        ReasonInvalidText,
		kind:          BadData,
		outcome:       nothingChanged,
		advice:        always("correct the text"),
		consoleAdvice: "Correct the text.",
	},
	{
		reason:  ReasonFileFormat,
		kind:    BadData,
		outcome: nothingChanged,
		advice:  fileFormatAdvice,
		consoleAdvice: "Enter one entry per line: the key, a space and the value. " +
			"If the text is correct, add the line " + dict.TextDirective,
	},
	{
		reason: ReasonLooksLikeRules,
		kind:   BadData,
		advice: func(s Subject) string {
			return fmt.Sprintf("add --type %s (watch_file = TYPE:TABLE=FILE), or --force if they are keys", s.Type)
		},
		consoleAdvice: "Rules need a pattern table, which your mail administrator can create.",
	},

	// Tokens and their rights.
	{
		reason: ReasonOperatorOnly,
		kind:   Denied,
		advice: always("run the command on a relay"),
	},
	{
		reason: ReasonAdminOnly,
		kind:   Denied,
		advice: always("use a token created with --admin, or run the command on a relay"),
	},
	{
		reason: ReasonManagerOnly,
		kind:   Denied,
		advice: always("use a token created with --write --manage, or run the command on a relay"),
	},
	{
		reason:        ReasonAffectsOthers,
		kind:          Denied,
		outcome:       nothingChanged,
		advice:        always("an operator, or a token without --domain, can make it"),
		consoleAdvice: "Only your mail administrator can make this change.",
	},
	{
		reason: ReasonTokenTable,
		kind:   Denied,
		advice: always("see: postraft token --help"),
	},
	{
		reason:        ReasonInvalidToken,
		kind:          NoToken,
		advice:        always("create one on a relay with: postraft token create NAME"),
		consoleAdvice: "Ask your mail administrator for a token.",
	},
	{
		reason: ReasonUnknownToken,
		kind:   NotFound,
		advice: always("see: postraft token list"),
	},
	{
		reason: ReasonTokenExists,
		kind:   Exists,
		advice: func(s Subject) string {
			return "revoke it first: postraft token revoke " + s.Token
		},
		consoleAdvice: "Choose another name, or revoke that token first.",
	},

	// Requests that may succeed later.
	{
		reason:        ReasonUploadTimeout,
		kind:          Retry,
		outcome:       nothingChanged,
		advice:        always("retry the request"),
		consoleAdvice: "Nothing was saved. Try again.",
	},
	{
		reason:      ReasonTooManyRequests,
		kind:        Retry,
		advice:      always("close some of them, or use another relay"),
		httpStatus:  http.StatusTooManyRequests,
		consoleText: "This relay is busy with too many requests, and nothing was saved. Try again in a moment.",
	},
	{
		reason: ReasonJoinFailed,
		kind:   Retry,
		advice: always(`use an address that "postraft members" shows on a running member, and check that both nodes have the same secret`),
	},

	// Commands whose outcome is unknown. The advice says how to check.
	{
		reason: ReasonJoinUnconfirmed,
		kind:   UnknownOutcome,
		advice: always("check the address and the firewall; to see whether this node has joined, run: postraft status"),
	},
	{
		reason: ReasonLeaveUnconfirmed,
		kind:   UnknownOutcome,
		advice: always("if the node has left, its agent exits; to check, run on another node: postraft members"),
	},
	{
		reason: ReasonMembersUnconfirmed,
		kind:   UnknownOutcome,
		advice: always("to check, run: postraft members"),
	},
	{
		reason: ReasonTokensUnconfirmed,
		kind:   UnknownOutcome,
		advice: always("to check, run: postraft token list"),
	},

	// Why an agent is not running. The advice depends on the host, so it comes with the error.
	{reason: ReasonAgentFailed, kind: NoAgent},
	{reason: ReasonNodeConflict, kind: Internal},
	{reason: ReasonNodeLeft, kind: NoAgent},
}

// always returns advice that is the same for every subject.
func always(advice string) func(Subject) string {
	return func(Subject) string { return advice }
}

// RaiseRemovalLimit returns the command that would allow an import with ReasonRemovalLimit.
func RaiseRemovalLimit(subject Subject) string {
	percent := "PERCENT"
	if subject.Percent > 0 {
		percent = fmt.Sprintf("%d%%", subject.Percent)
	}
	return fmt.Sprintf("postraft table set %s --max-removal %s", subject.Table, percent)
}

// fileFormatAdvice lists the query parameters that would make a file readable. The command and watched files parse files themselves, and
// give their own advice.
func fileFormatAdvice(subject Subject) string {
	if subject.Format == nil {
		return ""
	}
	return subject.Format.Advice(func(option, value string) string {
		// A plus sign, which joins columns, would arrive as a space.
		return fmt.Sprintf("the query parameter %s=%s", option, strings.ReplaceAll(url.QueryEscape(value), "%2C", ","))
	})
}
