package parameter

// Postfix has renamed a few parameters, such as postscreen_blacklist_action to postscreen_denylist_action. A version before the change
// ignores the new name. A later one reads only the new name, but takes its default from the old one.

import "postraft/proxy/postcmd"

// A rename has the old name of a parameter, and the version of Postfix 3 that has introduced the new one.
type rename struct {
	oldName string
	minor   int
}

// renames lists, by their present names, the modelled parameters that Postfix has renamed since version 3.5.
var renames = map[string]rename{
	"postscreen_denylist_action":           {oldName: "postscreen_blacklist_action", minor: 6},
	"postscreen_dnsbl_allowlist_threshold": {oldName: "postscreen_dnsbl_whitelist_threshold", minor: 6},
	"lmtp_per_request_deadline":            {oldName: "lmtp_per_record_deadline", minor: 7},
	"smtp_per_request_deadline":            {oldName: "smtp_per_record_deadline", minor: 7},
	"smtpd_per_request_deadline":           {oldName: "smtpd_per_record_deadline", minor: 7},
}

// NameIn returns the name under which a version of Postfix, such as 3.5.25, reads the parameter with a present name.
func NameIn(version, name string) string {
	renamed, isRenamed := renames[name]
	if isRenamed && !postcmd.AtLeast(version, 3, renamed.minor) {
		return renamed.oldName
	}
	return name
}

// OldName returns the previous name of a parameter, if Postfix has renamed it.
func OldName(name string) (oldName string, isRenamed bool) {
	renamed, isRenamed := renames[name]
	return renamed.oldName, isRenamed
}
