package copyfill

// A fallback copy infers the answer for a key that it has not asked, if the key is in none of the columns that the query compares with it.
// That is right only if the analysis of the query has found all those columns. A challenge tests this by experiment:
//
//  1. The reader takes a sample, the first rows of every table in the database, whether or not the query seems to use it.
//  2. The values in those rows become keys, such as ann@example.com for the cells "ann" and "example.com" (challengekeys.go).
//  3. The server is asked for each key whose answer the copy would infer.
//
// A key for which the server gives another answer is a witness. While a copy has one, it answers only the keys that it has asked.
//
// A new copy is challenged before it is filled, and does not count as finished until then. Later challenges are small, and each continues
// in the list of keys where the previous one has stopped.

import (
	"math/rand/v2"
	"slices"

	"postraft/dict/internal/database/copytable"
)

// These are the numbers of keys that the server is asked for.
const (
	firstChallengeSize = 100
	emptyChallengeSize = 25 // replaces it if the tables that the query mentions have no rows
	laterChallengeSize = 15
)

// A SampleTable has the first rows of one table, without their secrets.
type SampleTable struct {
	Rows        [][]string
	IsMentioned bool // the text of the query has its name
}

// A Challenge is the progress of the challenges of one copy. The zero value means that the caller has made none yet.
type Challenge struct {
	hasBegun bool
	next     int // the position in the list of keys
	left     int // the number of keys that remain to be asked
}

// Again returns the progress with a further challenge to make.
func (c Challenge) Again() Challenge {
	c.left = max(c.left, laterChallengeSize)
	return c
}

// continueChallenge asks for the keys that are due, as far as the budget allows, and returns the new progress.
func (u *update) continueChallenge() (Challenge, error) {
	progress := u.job.Challenge
	hasBudget := u.job.Server.HasBudget
	switch {
	case u.hasDoubt():
		return Challenge{hasBegun: true}, nil // The copy infers nothing.
	case u.entries.previous.Witnesses != "":
		// The witnesses have gone, but their cause may remain. The doubt ends with this update, so the challenge cannot wait.
		progress = u.firstChallenge()
		hasBudget = func() bool { return true }
	case u.entries.startsAfresh(), !progress.hasBegun && !u.entries.isStoredCopyFinished():
		progress = u.firstChallenge()
	case !progress.hasBegun && u.lacksReport():
		progress = Challenge{hasBegun: true, left: laterChallengeSize}
	case !progress.hasBegun:
		progress = Challenge{hasBegun: true, next: rand.IntN(maxChallengeKeys)} // Another reader has made the challenges so far.
	}
	if progress.left == 0 {
		return progress, nil
	}

	keys := u.inferredKeys(challengeKeys(u.job.Sample))
	progress.left = min(progress.left, len(keys))
	for progress.left > 0 && hasBudget() {
		key := keys[progress.next%len(keys)]
		if err := u.seekWitnesses([]string{key}); err != nil {
			return Challenge{}, err
		}
		if u.hasDoubt() {
			return Challenge{hasBegun: true}, nil
		}
		progress.next++
		progress.left--
	}
	return progress, nil
}

func (u *update) firstChallenge() Challenge {
	hasRows := func(table SampleTable) bool { return table.IsMentioned && len(table.Rows) > 0 }
	if slices.ContainsFunc(u.job.Sample, hasRows) {
		return Challenge{hasBegun: true, left: firstChallengeSize}
	}
	return Challenge{hasBegun: true, left: emptyChallengeSize}
}

// lacksReport reports whether the stored copy has none of the names that a challenge leaves in it, as one of release 1.5 has not.
func (u *update) lacksReport() bool {
	return copytable.Open(u.entries.getStored).Report().Sample == "" && namesForRehearsal(u.job) != ""
}

// inferredKeys returns those of some keys that the copy would answer from a template.
func (u *update) inferredKeys(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return u.rule.ProbeFor(key, u.words).Key == key })
}
