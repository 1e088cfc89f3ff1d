package master

import (
	"fmt"
	"slices"
)

// The names of the front end in master.cf. postfix upgrade-configuration takes "-proxymap" in the line of proxywrite for a
// missing process limit, and makes DamagedProgram of FormerProgram.
const (
	Program        = "postraft_proxymap"
	FormerProgram  = "postraft-proxymap"
	DamagedProgram = "postraft1proxymap"
)

// RenameAdvice returns the warning for a master.cf that has FormerProgram or DamagedProgram.
func RenameAdvice(configDir, program string) string {
	return fmt.Sprintf("%s/master.cf has %s: replace it with %s and reload Postfix; "+
		"postfix upgrade-configuration corrupts the hyphenated name, which stops mail delivery", configDir, program, Program)
}

// Warnings returns a line for each Postfix instance that runs a front end under its former name.
func (f *FrontEnds) Warnings() (lines []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for front := range f.open {
		if front.Program == FormerProgram {
			lines = append(lines, RenameAdvice(front.ConfigDir, front.Program))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}
