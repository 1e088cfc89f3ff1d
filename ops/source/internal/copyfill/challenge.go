package copyfill

// A fallback copy infers the answer for a key that it has not asked, if the key is in none of the columns that the query compares with it.
// That is right only if the analysis of the query has found all those columns. A challenge tests this by experiment:
//
//  1. The reader takes a sample, the first rows of the columns whose names occur in the query's text, whatever the analysis says.
//  2. The values in those rows become keys, such as ann@example.com for the cells "ann" and "example.com" (challengekeys.go).
//  3. The server is asked for each key whose answer the copy would infer.
//
// A new copy is challenged before it is filled, and does not count as finished until then. Later challenges are small, and each continues
// in the list of keys where the previous one has stopped.

import (
	"math/rand/v2"
	"slices"

	"postraft/dict/fallback/copytable"
)

// These are the numbers of keys that the server is asked for.
const (
	firstChallengeSize = 100
	laterChallengeSize = 15
)

// A SampleTable has the first rows of one table, without their secrets.
type SampleTable struct {
	Rows [][]string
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
	if u.hasDoubt() {
		return Challenge{hasBegun: true}, nil // The copy infers nothing, so there is nothing to test.
	}
	progress := u.dueChallenge()
	hasBudget := u.job.Server.HasBudget
	if u.hadWitnesses() {
		hasBudget = func() bool { return true } // The doubt ends with this update, so the challenge cannot wait.
	}
	if progress.left == 0 {
		return progress, nil
	}

	// The query finds nothing outside the setting "domain". So its first domain goes first, which completes the local parts in the rows.
	domains := u.job.Query.Domains
	setting := SampleTable{Rows: [][]string{domains[:min(len(domains), 1)]}}
	keys := u.inferredKeys(challengeKeys(append([]SampleTable{setting}, u.job.Sample...)))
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

// dueChallenge returns the progress with which an update of a copy without a doubt begins.
func (u *update) dueChallenge() Challenge {
	first := Challenge{hasBegun: true, left: firstChallengeSize}
	progress := u.job.Challenge
	switch {
	case u.hadWitnesses(): // They no longer contradict the copy, but their cause may remain.
		return first
	case u.entries.startsAfresh(): // No copy is stored, or the stored one is for another query.
		return first
	case progress.hasBegun: // This reader continues its own challenges.
		return progress
	case !u.entries.isStoredCopyFinished(): // The previous reader may have stopped in the first challenge.
		return first
	case u.lacksReport(): // The copy is finished, but has probably never been challenged.
		return Challenge{hasBegun: true, left: laterChallengeSize}
	default: // Another reader has made the challenges so far, and its position is unknown.
		return Challenge{hasBegun: true, next: rand.IntN(maxChallengeKeys)}
	}
}

// hadWitnesses reports whether the stored copy had witnesses before this update.
func (u *update) hadWitnesses() bool {
	return u.entries.previous.Witnesses != ""
}

// lacksReport reports whether the stored copy has no Report.Sample, although the sample has addresses or domains for one.
func (u *update) lacksReport() bool {
	return copytable.NewFromStrings(u.entries.getStored).Report().Sample == "" && namesForRehearsal(u.job.Sample) != ""
}

// inferredKeys returns those of some keys that the copy would answer from a template. Any other key is its own probe,
// which means that the copy stores an answer for exactly that key.
func (u *update) inferredKeys(keys []string) []string {
	return slices.DeleteFunc(keys, func(key string) bool { return u.rule.ProbeFor(key, u.words).Key == key })
}
