package failover

// This file looks a key up in a stand-in: a replicated table that answers Postfix while an SQL or LDAP server is down. For example, the
// stand-in of mysql:/etc/postfix/aliases.cf has the aliases that MySQL had when they were last copied.
//
// A stand-in may be out of date, and a wrong answer misroutes or bounces mail. So each answer comes with the results of three checks,
// which standInChecks describes. This file only makes those checks. The caller decides whether to use the answer or to defer the mail.

import (
	"slices"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A StandIn reads the table that answers while an SQL or LDAP server is down.
type StandIn interface {
	// IsUsable reports whether the table can answer any key at all. It cannot before it has first been filled, for example.
	IsUsable() bool

	// Key returns the key of a lookup, in lower case if Postfix asks for that. The result is valid until the next call of any method.
	Key(lookup *wire.Request) []byte

	// Find returns the answer to a lookup, or an error if the answer is not known. mode says whether Find may block.
	Find(lookup *wire.Request, mode nonblock.Mode) (value []byte, found bool, err error)
}

// A standInAnswer is the result of one lookup in a stand-in. If err is set, the three checks were not made.
type standInAnswer struct {
	outcome outcome    // found or notFound; with err, failed (for this key) or unusable (for all keys)
	reply   wire.Reply // the same result as a reply to Postfix
	err     error      // why the stand-in has no answer

	standInChecks
}

// standInChecks are the reasons to doubt an answer of a stand-in.
type standInChecks struct {
	// contradiction says whether the server gave another answer for this key before it failed. If it did, the stand-in has missed a change.
	contradiction contradiction

	// isDeletedDomain says that the key was not found, and is a domain that was deleted recently. The operator may have stopped the server
	// to undo that deletion, and "not found" would reject all mail for the domain meanwhile.
	isDeletedDomain bool

	// isMissChecked says that Session.CheckMiss can tell whether "not found" from this table would reject a recipient. It then defers
	// the mail, because the recipient may be newer than the stand-in. Without it, no "not found" is safe.
	isMissChecked bool
}

// A standInReader has one stand-in, and everything that is needed to check its answers.
type standInReader struct {
	standIn     StandIn
	description fallback.Copy // identifies the stand-in; its field Table is the name
	isInMainCF  bool          // Postfix's main.cf names the stand-in itself, as raft:aliases, instead of the SQL or LDAP table

	history *answerHistory // the server's recent answers to Postfix, where they differed from the stand-in
	catalog Catalog        // what background jobs have learned from the server

	// recipientRule is derived from main.cf, and says when "not found" makes Postfix reject a recipient. It is nil until main.cf is read.
	recipientRule *stale.Rule
}

// lookUp returns the answer of the stand-in, with the results of the checks. It may block.
func (r standInReader) lookUp(lookup *wire.Request) standInAnswer {
	value, isFound, err := r.standIn.Find(lookup, nonblock.MayWait)
	if err != nil {
		return r.failure(err)
	}

	var answer standInAnswer
	if isFound {
		answer.outcome = found
		answer.reply = wire.Reply{Status: wire.OK, Value: value}
	} else {
		answer.outcome = notFound
		answer.reply = wire.Reply{Status: wire.NoKey}
		answer.isDeletedDomain = r.catalog.IsDeletedDomain(r.description.RaftTable, lookup.Key)
	}
	answer.contradiction = r.findContradiction(r.standIn.Key(lookup), answer.reply)
	answer.isMissChecked = r.isKnownToRecipientRule()
	return answer
}

// failure returns the result of a lookup that the stand-in could not answer.
func (r standInReader) failure(err error) standInAnswer {
	answer := standInAnswer{outcome: failed, reply: wire.Reply{Status: wire.Retry}, err: err}
	if !r.standIn.IsUsable() {
		answer.outcome = unusable
	}
	return answer
}

// findContradiction says how the server's last known answer for a key differs from the reply of the stand-in.
func (r standInReader) findContradiction(key []byte, reply wire.Reply) contradiction {
	// The history stores only hashes, because a value may be a password.
	replyHash := r.history.hashAnswer(reply.Value, reply.Status == wire.OK)
	if difference := r.history.find(key, replyHash); difference != uncontradicted {
		return difference
	}

	// Background jobs also query the server. The catalog knows only that their answer differed, so that counts as a changed value.
	if r.catalog.IsContradicted(r.description, key, answerOf(reply)) {
		return changedOnServer
	}
	return uncontradicted
}

func (r standInReader) isKnownToRecipientRule() bool {
	if r.recipientRule == nil {
		return false
	}
	if r.isInMainCF {
		return true // The rule covers every table in main.cf.
	}
	// Copies lists the other stand-ins that existed when the rule was derived. This one may have been configured since.
	return slices.Contains(r.recipientRule.Copies, r.description.RaftTable)
}
