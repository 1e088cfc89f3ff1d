// Package loginuser finds the person behind a process that runs as root or as the agent's user.
package loginuser

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// noLogin is the login uid of a process that no login has started.
const noLogin = math.MaxUint32

// maxNameLength is in characters. It is not part of nameSyntax, where it would cost every command 2 MB and several milliseconds.
const maxNameLength = 64

var nameSyntax = regexp.MustCompile(`^[\pL\d_.@\\$-]+$`)

// isValidName reports whether the history accepts a name. Those from a directory may have a domain.
func isValidName(name string) bool {
	return utf8.RuneCountInString(name) <= maxNameLength && nameSyntax.MatchString(name)
}

// Of returns the name of the user who has logged in, and has then started a process under another uid, as with sudo or su. Linux
// keeps that user's uid. Where it does not tell, or /etc/passwd lacks the name, the name that the process claims counts. The result is
// empty if neither names anybody.
func Of(pid, uid int, claimed string) string {
	if !isValidName(claimed) || claimed == "root" {
		claimed = ""
	}
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", pid)) // Without the file, the number is invalid.
	login, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil || login == noLogin || login == 0 || login == uint64(uid) {
		return claimed
	}
	number := strconv.FormatUint(login, 10)
	if account, err := user.LookupId(number); err == nil && isValidName(account.Username) {
		return account.Username
	}
	return cmp.Or(claimed, "uid-"+number)
}
