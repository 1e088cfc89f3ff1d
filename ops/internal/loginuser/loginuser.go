// Package loginuser finds the person behind a process that runs as root or as the agent's user.
package loginuser

import (
	"fmt"
	"math"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"strings"
)

// noLogin is the login uid of a process that no login has started.
const noLogin = math.MaxUint32

// validName matches the names that the history accepts. Those from a directory may have a domain.
var validName = regexp.MustCompile(`^[\pL\d_.@\\$-]{1,64}$`)

// Of returns the name of the user who has logged in, and has then started a process under another uid, as with sudo or su. Linux
// keeps that user's uid. Where it does not tell, or /etc/passwd lacks the name, the name that the process claims counts. The result is
// empty if neither names anybody.
func Of(pid, uid int, claimed string) string {
	if !validName.MatchString(claimed) || claimed == "root" {
		claimed = ""
	}
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/loginuid", pid)) // Without the file, the number is invalid.
	login, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil || login == noLogin || login == 0 || login == uint64(uid) {
		return claimed
	}
	number := strconv.FormatUint(login, 10)
	if account, err := user.LookupId(number); err == nil && validName.MatchString(account.Username) {
		return account.Username
	}
	if claimed != "" {
		return claimed
	}
	return "uid-" + number
}
