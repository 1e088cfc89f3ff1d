package pattern

import (
	"bytes"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"unsafe"

	"postraft/dict"
)

// This file lets a cidr table be changed one network at a time.

// ParseNetwork parses a pattern of cidr_table(5) that is not negated. Any error is a dict.ErrBadSource.
func ParseNetwork(text string) (netip.Prefix, error) {
	network, err := parseNetwork(text)
	if err != nil {
		return netip.Prefix{}, dict.Invalidf("the key of a cidr table must be an address or a network such as 192.0.2.0/24: %.200v", err)
	}
	return network, nil
}

// ParseAddress parses the key of a lookup in a cidr table. ok is false if no rule can match it. It allocates no memory for an
// address or a host name.
func ParseAddress(key []byte) (address netip.Addr, ok bool) {
	// Postfix also looks up host names, for which package netip would allocate an error.
	if len(key) == 0 || len(bytes.TrimLeft(key, "0123456789abcdefABCDEF:.")) > 0 {
		return netip.Addr{}, false
	}
	// A conversion would copy the key to the heap. Sharing its memory is safe, because an address without a zone keeps no text.
	return parseAddress(unsafe.String(&key[0], len(key)))
}

// AppendNetwork appends the canonical spelling of a network. A single address has no prefix length.
func AppendNetwork(dst []byte, network netip.Prefix) []byte {
	if network.IsSingleIP() {
		return network.Addr().AppendTo(dst)
	}
	return network.AppendTo(dst)
}

// NetworkLine returns the line of a rule.
func NetworkLine(network, result []byte) []byte {
	line := make([]byte, 0, len(network)+1+len(result))
	line = append(line, network...)
	line = append(line, '\t')
	return append(line, result...)
}

// CheckResult returns a dict.ErrBadSource unless the rule for a network would have exactly this result.
func CheckResult(network, result []byte) error {
	if bytes.ContainsAny(result, "\r\n") || len(bytes.Trim(result, dict.Blanks)) != len(result) || len(result) == 0 {
		return dict.Invalidf("the result of a rule must be one line, without white space at its ends")
	}
	return dict.CheckEntry(network, NetworkLine(network, result))
}

// A NetworkRule is a rule of a cidr table that applies to one network unconditionally: it is neither negated nor inside an IF.
type NetworkRule struct {
	Network netip.Prefix
	Result  string
	Line    int // on which it starts
}

// NetworkRules yields the rules of that kind in a text, in order.
func NetworkRules(text []byte) iter.Seq[NetworkRule] {
	return func(yield func(NetworkRule) bool) {
		depth := 0
		for line, rule := range ruleLines(text) {
			depth = max(0, depth+nestingChange(rule))
			end := strings.IndexAny(rule, dict.Blanks)
			if depth > 0 || end < 0 {
				continue
			}
			network, err := parseNetwork(rule[:end])
			if err != nil {
				continue
			}
			if !yield(NetworkRule{Network: network, Result: strings.TrimLeft(rule[end:], dict.Blanks), Line: line}) {
				return
			}
		}
	}
}

// nestingChange returns 1 for a line that opens a block, and -1 for one that closes it. Postfix skips an invalid IF or ENDIF.
func nestingChange(line string) int {
	if rest, isEndIf := cutKeyword(line, "ENDIF"); isEndIf && rest == "" {
		return -1
	}
	rest, isIf := cutKeyword(line, "IF")
	if !isIf {
		return 0
	}
	condition, _ := cutNegations(rest)
	if _, err := parseNetwork(condition); err != nil {
		return 0
	}
	return 1
}

// FindNetwork returns the result of the first NetworkRule for a network, or nil if the text has none.
func FindNetwork(text []byte, network netip.Prefix) []byte {
	for rule := range NetworkRules(text) {
		if rule.Network == network {
			return []byte(rule.Result)
		}
	}
	return nil
}

// RewriteNetwork returns the text with another result in each NetworkRule for a network, or without those rules if result is nil.
// All other lines stay as they are.
func RewriteNetwork(text []byte, network netip.Prefix, result []byte) []byte {
	starts := map[int]bool{}
	for rule := range NetworkRules(text) {
		if rule.Network == network {
			starts[rule.Line] = true
		}
	}

	var rewritten []byte
	number := 0
	inRule := false // the logical line so far is one of those rules
	for line := range bytes.Lines(text) {
		number++
		content := bytes.TrimLeft(line, dict.Blanks)
		isRuleText := len(content) > 0 && content[0] != '#'
		if isRuleText && len(content) == len(line) {
			inRule = starts[number]
		}
		switch {
		case !isRuleText || !inRule:
			rewritten = append(rewritten, line...)
		case starts[number] && result != nil:
			rewritten = append(rewritten, NetworkLine(AppendNetwork(nil, network), result)...)
			rewritten = append(rewritten, '\n')
		}
	}
	return rewritten
}

// RestoreNetwork returns a text in which a network has the rule again that it had in an earlier text, at the same place among the
// other rules. ok is false if that place no longer exists.
func RestoreNetwork(text, earlier []byte, network netip.Prefix) (restored []byte, ok bool) {
	if bytes.Equal(RewriteNetwork(text, network, nil), RewriteNetwork(earlier, network, nil)) {
		return earlier, true
	}
	result := FindNetwork(earlier, network)
	if result == nil || FindNetwork(text, network) != nil {
		return RewriteNetwork(text, network, result), true
	}

	lines := splitLines(text)
	position := 0
	for rule := range NetworkRules(earlier) {
		if rule.Network == network {
			position = positionOfRemoved(DiffLines(splitLines(earlier), lines), rule.Line)
			break
		}
	}
	lines = slices.Insert(lines, position, string(NetworkLine(AppendNetwork(nil, network), result))+"\n")
	restored = []byte(strings.Join(lines, ""))
	// The new line may have landed inside an IF, or before the continuation of another rule.
	return restored, bytes.Equal(FindNetwork(restored, network), result)
}

// positionOfRemoved returns how many lines of the new text precede the place from which the changes have removed a line.
func positionOfRemoved(changes []LineChange, number int) int {
	position := number - 1
	for _, change := range changes {
		switch {
		case change.Added && change.Number <= position:
			position++
		case !change.Added && change.Number < number:
			position--
		default:
			return position
		}
	}
	return position
}
