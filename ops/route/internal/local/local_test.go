package local_test

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/route/internal/local"
)

// A host is a local.System for the domain "here", with the accounts ann and bob.
type host struct {
	params  map[string]string
	aliases map[string]string // a lookup of "broken" fails
	files   map[string]string
}

func (h host) Parameter(name string) string { return h.params[name] }

func (h host) HasWord(name, word string) bool {
	return slices.Contains(dict.Words(h.params[name]), word)
}

func (host) Fold(address string) string { return strings.ToLower(address) }

func (host) SplitExtension(localPart string) (user, extension string) {
	user, _, _ = strings.Cut(localPart, "+")
	return user, localPart[len(user):]
}

func (h host) Find(parameter, key string) (value string, found bool, err error) {
	if parameter != "alias_maps" {
		return "", false, nil
	}
	if key == "broken" {
		return "", false, errors.New("the lookup fails")
	}
	value, found = h.aliases[key]
	return value, found, nil
}

func (host) Account(user string) (home string, found bool, err error) {
	return "/home/" + user, user == "ann" || user == "bob", nil
}

func (h host) StandardizeMember(member dict.Recipient) string {
	return h.Standardize(member.Address)
}

func (host) Standardize(address string) string {
	if strings.Contains(address, "@") {
		return address
	}
	return address + "@here"
}

func (host) Resolve(address string) (resolved, transport string, err error) {
	if strings.HasSuffix(address, "@here") {
		return address, "local", nil
	}
	return address, "smtp", nil
}

func (h host) ReadRecipients(path string) ([]byte, error) {
	text, found := h.files[path]
	if !found {
		return nil, fs.ErrNotExist
	}
	return []byte(text), nil
}

func (host) Explain(string, string, ...any) {}

func (host) Assume(string) {}

// describe returns what an action does with its address.
func describe(action local.Action) string {
	switch action.Kind {
	case local.Forwarded:
		return "forward " + action.Address + " from " + action.Sender
	case local.Passed:
		return "pass " + action.Address + " to " + action.Transport
	}
	verbs := map[local.Kind]string{
		local.Delivered:    "deliver",
		local.Discarded:    "discard",
		local.UnknownUser:  "unknown",
		local.Looped:       "loop",
		local.Refused:      "refuse",
		local.LookupFailed: "defer",
	}
	return verbs[action.Kind] + " " + action.Address
}

// TestDeliver ensures that aliases, files and fallbacks lead to the copies that local(8) makes.
func TestDeliver(t *testing.T) {
	type settings = map[string]string
	aliases := settings{
		"team":       "ann, Ann, cid@far",
		"bob":        "bob, cid@far",
		"ping":       "pong",
		"pong":       "ping",
		"empty":      ",",
		"list":       "bob",
		"owner-list": "ann",
		"included":   ":include:/etc/members",
		"missing":    ":include:/etc/missing",
		"archive":    "~/archive",
		"foreign":    "~ann/archive",
		"program":    `"|/bin/cat"`,
	}
	files := settings{
		"/etc/members":       "# the members\nann\n",
		"/home/ann/.forward": "ann, cid@far\n",
	}

	tests := []struct {
		to     string
		params settings
		want   string
	}{
		{to: "ann+tag", want: "deliver ann+tag@here"},
		{to: "team+tag", want: "deliver ann@here, forward cid@far from sender"},
		{
			to:     "team+tag",
			params: settings{"propagate_unmatched_extensions": "alias"},
			want:   "deliver ann+tag@here, forward cid+tag@far from sender",
		},
		{to: "bob", want: "deliver bob@here, forward cid@far from sender"},
		{to: "archive", params: settings{"allow_mail_to_files": "alias"}, want: "deliver archive@here"},
		{to: "foreign", params: settings{"allow_mail_to_files": "alias"}, want: "refuse foreign@here"},
		{to: "ping", want: "loop pong@here"},
		{to: "seen", want: "loop seen@here"},
		{to: "empty", want: "defer empty@here"},
		{to: "broken", want: "defer broken@here"},
		{
			to:     "list",
			params: settings{"owner_request_special": "yes"},
			want:   "forward bob@here from owner-list@here, forward cid@far from owner-list@here",
		},
		{to: "included", want: "forward ann@here from sender"},
		{to: "missing", want: "refuse missing@here"},
		{to: "program", params: settings{"allow_mail_to_commands": "alias"}, want: "deliver program@here"},
		{to: "program", params: settings{"allow_mail_to_commands": "forward"}, want: "refuse program@here"},
		{
			to:     "ann",
			params: settings{"forward_path": "$home/.forward+$extension, $home/.forward"},
			want:   "deliver ann@here, forward cid@far from sender",
		},
		{to: "ann", params: settings{"mailbox_transport": "lmtp"}, want: "pass ann@here to lmtp"},
		{to: "ann", params: settings{"fallback_transport": "lmtp"}, want: "deliver ann@here"},
		{to: "zoe", params: settings{"fallback_transport": "lmtp"}, want: "pass zoe@here to lmtp"},
		{to: "zoe", params: settings{"luser_relay": "$user@far"}, want: "forward zoe@far from sender"},
		{to: "zoe", want: "unknown zoe@here"},
		{to: "postmaster", want: "discard postmaster@here"},
	}
	for _, test := range tests {
		actions := local.Deliver(host{params: test.params, aliases: aliases, files: files}, local.Request{
			Transport:   "local",
			Sender:      "sender",
			Recipient:   test.to + "@here",
			DeliveredTo: []string{"seen@here"},
		})
		var descriptions []string
		for _, action := range actions {
			descriptions = append(descriptions, describe(action))
		}
		if got := strings.Join(descriptions, ", "); got != test.want {
			t.Errorf("%s with %v: got %q, want %q", test.to, test.params, got, test.want)
		}
	}
}
