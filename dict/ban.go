package dict

// Only a leader removes expired values from a table. Without a leader, or without an agent, a ban such as "192.0.2.7 REJECT" would
// reject mail for as long as the outage lasts. Lookups therefore ignore a ban that has expired, which is called overdue.
//
// Other temporary values stay in effect until a leader removes them. Without the forward of a departed user, for example, a relay
// that has no leader would defer the mail for that address.

import "bytes"

// BanNotePrefix begins the note of each temporary value that "postraft ban" has written.
const BanNotePrefix = "fail2ban: "

// WithoutOverdueBan returns the item of a key as lookups see it now. The clock may be nil, and is read only for a temporary item.
func (v ItemView) WithoutOverdueBan(key []byte, clock Clock) ItemView {
	if !v.IsTemporary() || clock == nil || v.Expires.After(clock.Now()) || !isBan(key, v.Temporary) {
		return v
	}
	return ItemView{Permanent: v.Permanent}
}

// isBan reports whether a temporary value may stop mail.
func isBan(key []byte, layer LayerView) bool {
	if bytes.HasPrefix(layer.Note, []byte(BanNotePrefix)) {
		return true
	}
	action, text := cutAction(layer.Value)
	if isNetworkKey(key) {
		// A client has no forward, so an unknown action is a restriction class, which may reject.
		return !isOneOf(action, "OK", "PERMIT", "DUNNO")
	}
	return isRefusal(action, text) || hasRejectRestriction(layer.Value)
}

// isRefusal reports whether an action of access(5), or a transport of transport(5), refuses or discards mail.
func isRefusal(action, text []byte) bool {
	if isOneOf(action, "REJECT", "DEFER", "DEFER_IF_PERMIT", "DISCARD", "HANGUP") {
		return true
	}
	transport, _, hasNextHop := bytes.Cut(action, []byte(":"))
	if hasNextHop {
		return isOneOf(transport, "error", "retry", "discard")
	}
	isReplyCode := len(action) == len("550") && (action[0] == '4' || action[0] == '5') && consistsOf(action, "0123456789")
	return isReplyCode && len(text) > 0 // A number without text means OK.
}

// hasRejectRestriction reports whether a value is a list of restrictions that can reject, such as "permit_mynetworks, reject".
func hasRejectRestriction(value []byte) bool {
	if bytes.IndexByte(value, '@') >= 0 {
		return false // The value is a list of recipients, such as reject_log@example.com.
	}
	for len(value) > 0 {
		var word []byte
		word, value = cutAction(value)
		verb, _, _ := bytes.Cut(word, []byte("_"))
		if isOneOf(verb, "reject") {
			return true
		}
	}
	return false
}

// isNetworkKey reports whether a key is an IP address, a network, or the first octets of an address.
func isNetworkKey(key []byte) bool {
	if bytes.IndexByte(key, ':') >= 0 {
		return consistsOf(key, "0123456789abcdefABCDEF:./[]")
	}
	return bytes.IndexByte(key, '.') >= 0 && consistsOf(key, "0123456789./")
}

// cutAction splits a value after its first word. Like Postfix, it takes commas and white space for separators.
func cutAction(value []byte) (action, rest []byte) {
	const separators = ", \t\r\n"
	end := bytes.IndexAny(value, separators)
	if end < 0 {
		return value, nil
	}
	return value[:end], bytes.TrimLeft(value[end:], separators)
}

// isOneOf reports whether a word is one of some names, regardless of case.
func isOneOf(word []byte, names ...string) bool {
	for _, name := range names {
		if bytes.EqualFold(word, []byte(name)) {
			return true
		}
	}
	return false
}

func consistsOf(text []byte, characters string) bool {
	return len(bytes.TrimLeft(text, characters)) == 0
}
