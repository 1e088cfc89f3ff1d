package filemerge

// This file merges a version of a pattern table, such as /etc/postfix/clients.cidr. The first matching rule wins there, so the order of the
// lines matters. Package threeway merges them as it does for "postraft apply", but the file wins if both sides have changed a rule:
//
//	base             version            table                merged table
//	10.1.0.0/16 OK   10.1.0.0/16 HOLD   10.1.0.0/16 REJECT   10.1.0.0/16 HOLD
//	                                    10.2.0.0/16 OK       10.2.0.0/16 OK

import (
	"bytes"

	"postraft/ops/api"
	"postraft/ops/tables/threeway"
)

func mergeRules(in Input) Result {
	baseRules := KeysOf(in.TableType, in.Base)
	edits := editsOf(baseRules, KeysOf(in.TableType, in.Version), KeysOf(in.TableType, in.Table))
	result := Result{loss: lossOfRules(baseRules.Len(), edits)}

	in.HasLists = false // A rule is merged whole, even in a table of aliases.
	history := in.historyOf(edits)
	var latePatterns []string
	for _, e := range edits {
		if history.withoutLateParts(in, e) != e.after {
			latePatterns = append(latePatterns, e.key)
			result.LeftOut = append(result.LeftOut, LeftOut{Key: e.key, Value: e.after, Reason: api.LeftOutLate})
		}
	}

	base := textOf(in.Base)
	table := textOf(in.Table)
	version := textOf(in.Version)
	if len(latePatterns) > 0 {
		version = threeway.WithRulesFrom(in.TableType, version, base, latePatterns)
	}
	merged := threeway.NewRules(in.TableType, base, table, version).Merge()
	if len(merged.Conflicts) > 0 {
		// With the table's rules in the base, only the file has changed them. A conflict that remains is one of order.
		base = threeway.WithRulesFrom(in.TableType, base, table, merged.Conflicts)
		merged = threeway.NewRules(in.TableType, base, table, version).Merge()
	}
	if len(merged.Conflicts) > 0 {
		result.Entries = in.Table
		result.Unordered = merged.Conflicts
		return result
	}
	result.Entries = linesOf(merged.Text)
	return result
}

// MergeInFileOrder is Merge for a person who has decided that the order of the file's rules is right. If the order is in doubt, the table
// gets the file's lines, followed by the rules that only the table has and that the file has not deleted.
func MergeInFileOrder(in Input) Result {
	result := Merge(in)
	if len(result.Unordered) == 0 {
		return result
	}
	base := KeysOf(in.TableType, in.Base)
	version := KeysOf(in.TableType, in.Version)

	// The table keeps its changes of the rules that the file has not edited.
	var unedited []string
	for _, key := range Compare(in.TableType, in.Base, in.Table).Keys() {
		if ValueOf(base, key).Exists && ValueOf(base, key) == ValueOf(version, key) {
			unedited = append(unedited, key)
		}
	}
	table := textOf(in.Table)
	text := threeway.WithRulesFrom(in.TableType, textOf(in.Version), table, unedited)

	var inFile []string
	for key := range KeysOf(in.TableType, in.Table).All() {
		if ValueOf(base, string(key)).Exists || ValueOf(version, string(key)).Exists {
			inFile = append(inFile, string(key))
		}
	}
	onlyInTable := threeway.WithRulesFrom(in.TableType, table, nil, inFile)
	text = append(text, withoutComments(onlyInTable)...)
	return Result{Entries: linesOf(text), loss: result.loss}
}

// withoutComments returns the other lines of a text. The file has its own comments.
func withoutComments(text []byte) []byte {
	var rules []byte
	for line := range bytes.Lines(text) {
		trimmed := bytes.TrimSpace(line)
		if len(trimmed) > 0 && trimmed[0] != '#' {
			rules = append(rules, line...)
		}
	}
	return rules
}
