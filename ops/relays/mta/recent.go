package mta

// A preview, its commit and the next change of a script all look up nearly the same keys, and each run of postmap(1) takes about 10 ms.
// So requests share their answers, but only for tables in which a change can be seen without asking. Servers are always asked again.

import (
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/dict"
	"postraft/ops/postfix"
)

const (
	// recentFor is how long an answer is shared. It limits the delay for accounts that do not come from /etc/passwd.
	recentFor = 5 * time.Second

	// settledAfter is the age from which a further write certainly gives a file another timestamp.
	settledAfter = 2 * time.Second

	maxRecentAnswers = 10_000
)

// singleFileTypes are the table types whose answers depend on nothing but the table's name and the one file that it may name.
var singleFileTypes = append(dict.SingleFileDatabaseTypes(), "cidr", "inline", "pcre", "regexp", "static", "texthash")

// A tableVersion identifies the content of a table. The zero value stands for a content that may change unnoticed.
type tableVersion struct {
	name string
	file postfix.FileVersion
}

// versionOf returns the present version of a table that postmap(1) reads.
func (i *Instance) versionOf(table string) tableVersion {
	typ, _, _ := strings.Cut(table, ":")
	_, path := i.locate(table)
	switch {
	case table == "unix:passwd.byname":
		path = "/etc/passwd"
	case !slices.Contains(singleFileTypes, typ) || i.Config.Redirects(typ):
		return tableVersion{}
	case path == "":
		return tableVersion{name: table}
	}

	version := postfix.VersionOf(path)
	info, err := os.Stat(path)
	if err != nil || time.Since(info.ModTime()) < settledAfter {
		return tableVersion{}
	}
	return tableVersion{name: table, file: version}
}

// recentAnswers has what postmap(1) has lately answered with one main.cf. It is safe for concurrent use, and a nil one keeps nothing.
type recentAnswers struct {
	mu      sync.Mutex // guards the fields below
	since   time.Time  // when answers was empty
	answers map[recentKey]postmapAnswer
}

type recentKey struct {
	table tableVersion
	key   string
}

func (r *recentAnswers) find(table tableVersion, key string) (answer postmapAnswer, isKnown bool) {
	if r == nil {
		return postmapAnswer{}, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) > recentFor {
		return postmapAnswer{}, false
	}
	answer, isKnown = r.answers[recentKey{table: table, key: key}]
	return answer, isKnown
}

// add keeps an answer, unless it is a failure. The version must be from before the lookup.
func (r *recentAnswers) add(table tableVersion, key string, answer postmapAnswer) {
	if r == nil || table == (tableVersion{}) || answer.err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) > recentFor || len(r.answers) >= maxRecentAnswers {
		r.since = time.Now()
		r.answers = map[recentKey]postmapAnswer{}
	}
	r.answers[recentKey{table: table, key: key}] = answer
}
