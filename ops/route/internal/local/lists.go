package local

import (
	"cmp"
	"errors"
	"io/fs"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
)

const includePrefix = ":include:"

// expandsAlias delivers to the alias for the local part, with or without its extension. It reports whether that has
// settled the delivery.
func (d *delivery) expandsAlias(s state) bool {
	s.unmatched = ""
	if d.expandsName(s, s.localPart) {
		return true
	}
	if s.extension == "" {
		return false
	}
	if d.propagatesExtension(fromAlias) {
		s.unmatched = s.extension
	}
	return d.expandsName(s, s.user)
}

// expandsName is like expandsAlias, for one name (alias.c).
func (d *delivery) expandsName(s state, name string) bool {
	s.level++
	if s.expandedFrom == name {
		return false // An alias that lists itself means the mailbox.
	}
	if s.level > maxLevel {
		d.add(s, Looped, "the local aliases of %s form a loop", name)
		return true
	}

	list, found, err := d.system.Find("alias_maps", name)
	if err == nil && !found {
		return false
	}
	if err == nil {
		s, err = d.withOwnerOf(s, name)
	}
	if err != nil {
		d.add(s, LookupFailed, "")
		return true
	}

	s.source = fromAlias
	s.expandedFrom = name
	if d.toList(d.withDeliveredTo(s), list) == 0 {
		d.add(s, LookupFailed, "the local alias %s has no address", name)
	}
	return true
}

// withOwnerOf returns the state with the owner of an alias, who becomes the sender of forwarded copies.
func (d *delivery) withOwnerOf(s state, name string) (state, error) {
	if maincf.IsYes(d.system.Parameter("owner_request_special")) {
		owner := "owner-" + name
		target, found, err := d.system.Find("alias_maps", owner)
		if err != nil {
			return s, err
		}
		if found {
			if maincf.IsYes(d.system.Parameter("expand_owner_alias")) {
				owner = target
			}
			s.owner = d.system.Standardize(owner)
			s.sender = s.owner
			return s, nil
		}
	}
	if maincf.IsYes(d.system.Parameter("reset_owner_alias")) {
		s.owner = ""
	}
	return s, nil
}

// withDeliveredTo returns the state in which forwarded copies name the current address, if frozen_delivered_to is off.
func (d *delivery) withDeliveredTo(s state) state {
	if maincf.IsNo(d.system.Parameter("frozen_delivered_to")) {
		s.deliveredTo = s.address
	}
	return s
}

// propagatesExtension reports whether the members of a kind of list inherit the extension.
func (d *delivery) propagatesExtension(kind source) bool {
	return d.system.HasWord("propagate_unmatched_extensions", string(kind))
}

// toList delivers to each member of a list, and returns their number (token.c).
func (d *delivery) toList(s state, list string) int {
	members := dict.ParseRecipients(list)
	for _, recipient := range members {
		member := recipient.Address
		switch {
		case strings.HasPrefix(member, "/") || strings.HasPrefix(member, "~/"):
			// In an alias, "~" is the home directory of whoever owns the database. The trace does not know that owner, and assumes
			// that it is not root, for whom the mail would bounce.
			d.toProgramOrFile(s, "file", member)
		case strings.HasPrefix(member, "~"):
			d.add(s, Refused, "local(8) accepts a home directory only as ~/, and not as in %s", member)
		case strings.HasPrefix(member, "|"):
			d.toProgramOrFile(s, "command", member[1:])
		case len(member) >= len(includePrefix) && strings.EqualFold(member[:len(includePrefix)], includePrefix):
			d.toInclude(s, member[len(includePrefix):])
		default:
			d.toAddress(s, d.system.StandardizeMember(recipient))
		}
	}
	return len(members)
}

// toLines delivers to the members in a file, and returns their number.
func (d *delivery) toLines(s state, text []byte) int {
	members := 0
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			members += d.toList(s, line)
		}
	}
	return members
}

// toProgramOrFile delivers to a target whose kind is "command" or "file".
func (d *delivery) toProgramOrFile(s state, kind, target string) {
	parameter := "allow_mail_to_" + kind + "s"
	shown := target
	scope := kind
	if kind == "command" {
		// The arguments of a command may contain a password. A command runs once for each user, unlike a file.
		shown, _, _ = strings.Cut(strings.TrimSpace(target), " ")
		scope += " " + s.user
	}

	switch {
	case !d.system.HasWord(parameter, string(s.source)):
		d.add(s, Refused, "%s does not allow the %s %s here", parameter, kind, shown)
	case !d.isRepeated(scope, target):
		d.add(s, Delivered, "delivered to the %s %s", kind, shown)
		if kind == "file" {
			d.actions[len(d.actions)-1].File = target
		}
	}
}

// toInclude delivers to the members in an :include: file (include.c).
func (d *delivery) toInclude(s state, path string) {
	s.level++
	if d.isRepeated("include", path) {
		return
	}
	if !strings.HasPrefix(path, "/") {
		d.add(s, Refused, "the :include: file %s has no absolute path", path)
		return
	}

	text, err := d.system.ReadRecipients(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		d.add(s, Refused, "the :include: file %s does not exist", path)
		return
	case errors.Is(err, ErrUnsafeFile):
		d.add(s, Refused, "the :include: file %s is %v", path, ErrUnsafeFile)
		return
	case err != nil:
		d.add(s, Unreadable, "the :include: file cannot be read: %v", err)
		return
	}

	d.system.Explain("alias_maps", "The members of %s are in the file %s.", s.user, path)
	s.source = fromInclude
	s.expandedFrom = s.localPart
	s.owner = cmp.Or(s.owner, s.address)
	if !d.propagatesExtension(fromInclude) {
		s.unmatched = ""
	}
	d.toLines(s, text)
}

// expandsForwardFile delivers to the members in the first file of forward_path that exists, and reports whether there are
// any (dotforward.c).
func (d *delivery) expandsForwardFile(s state, home string) bool {
	for _, template := range dict.Words(d.system.Parameter("forward_path")) {
		path, complete := expand(template, s, home, d.system)
		if !complete {
			continue
		}

		text, err := d.system.ReadRecipients(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			continue
		case errors.Is(err, ErrUnsafeFile):
			return false
		case err != nil:
			d.system.Assume("Local users have no .forward files, which only Postfix can read.")
			return false
		}

		if strings.Contains(template, "extension") || !d.propagatesExtension(fromForward) {
			s.unmatched = ""
		}
		return d.toForwardFile(s, path, text)
	}
	return false
}

// toForwardFile delivers to the members in a .forward file, and reports whether there are any. A user who lists their own
// name gets the message in the mailbox.
func (d *delivery) toForwardFile(s state, path string, text []byte) bool {
	done := "forward file done " + path
	if d.isRepeated("forward file", path) {
		return d.seen[done]
	}

	d.system.Explain("forward_path", "The user %s has the file %s.", s.user, path)
	s.level++
	s.source = fromForward
	s.owner = s.user
	s.expandedFrom = s.localPart
	members := d.toLines(d.withDeliveredTo(s), text)
	d.seen[done] = members > 0
	return members > 0
}

// expand expands luser_relay or an element of forward_path (local_expand.c). The home directory may be empty.
func expand(template string, s state, home string, system System) (result string, complete bool) {
	domain := mailaddr.Domain(system.Fold(s.address))
	values := map[string]string{
		"user":      s.user,
		"local":     s.localPart,
		"mailbox":   s.localPart,
		"domain":    domain,
		"recipient": s.address,
	}
	if home != "" {
		values["home"] = home
	}
	delimiters := s.extension + system.Parameter("recipient_delimiter")
	if delimiters != "" {
		values["recipient_delimiter"] = delimiters[:1]
	}
	if s.extension != "" {
		values["extension"] = s.extension[1:]
	}
	expansion, err := maincf.ExpandTemplate(template, values)
	return expansion.Text, err == nil && len(expansion.Undefined) == 0
}
