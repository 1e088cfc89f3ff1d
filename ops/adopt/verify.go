package adopt

import (
	"context"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/verify"
	"postraft/proxy/postcmd"
)

// These types describe the comparison of two tables. The internal packages document their fields.
type (
	// A Check is the result of looking up the same keys in a Postfix table and in its replacement.
	Check = verify.Check

	// A Pair is a table before a migration and its replacement.
	Pair = verify.Pair
)

// ReadInstance reads the settings of the instance in a directory, or of the default instance if configDir is empty. Like Postfix, it
// disregards a config_directory in main.cf that names another instance.
func ReadInstance(ctx context.Context, configDir string) (*Settings, error) {
	return observe.ReadInstance(ctx, configDir)
}

// ParsePair parses OLD=>NEW. OLD=NAME is short for OLD=>proxy:raft:NAME.
func ParsePair(word string) (*Pair, error) {
	return verify.ParsePair(word)
}

// VerifyPairs sets the Check of each pair, by looking up the same keys in both tables. utf8 is the result of Settings.UTF8.
func VerifyPairs(ctx context.Context, postfix postcmd.Postfix, pairs []*Pair, utf8 bool) error {
	return verify.Pairs(ctx, postfix, pairs, utf8)
}

// CheckSource reads all entries of a table on an SQL or LDAP server, and compares a sample of them, and moreKeys, with the answers
// that Postfix gets with the same file.
func CheckSource(ctx context.Context, postfix postcmd.Postfix, table string, moreKeys []string) (*verify.SourceCheck, error) {
	return verify.Server(ctx, postfix, table, moreKeys)
}
