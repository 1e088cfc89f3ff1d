package mta

import (
	"path/filepath"
	"slices"

	"postraft/proxy/master"
)

// IsFrontEnd reports whether a command of master.cf is the front end, under any of its names.
func IsFrontEnd(command string) bool {
	return slices.Contains([]string{master.Program, master.FormerProgram, master.DamagedProgram}, filepath.Base(command))
}
