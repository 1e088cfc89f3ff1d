package plan

// A revert writes the changes of a raft table into a file that Ansible, for example, may copy from its repository at the next run. Those
// changes would then be lost. This file recognizes such a file with the signs of writer.go.

import (
	"path/filepath"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
)

// SignOfOtherWriter returns why a tool seems to write a text, as a clause such as "its header says so". It returns "" if there is no clear
// sign, or no such text.
func (r *Revert) SignOfOtherWriter(path string) string {
	if !adoptedfile.PermissionsOf(path).IsKnown() {
		return ""
	}
	configDir := r.Settings.Dir()
	found := guessWriter(api.AdoptedFile{Path: path}, configDir, r.Settings.Value("mail_owner"))
	if found.writer == deploymentTool || found.writer == program {
		return found.sign
	}

	// A tool adds its header only to a template, and usually copies a table as it is.
	if guessFromHeader(readHeader(filepath.Join(configDir, "main.cf"))).writer == deploymentTool {
		return "the header of main.cf names a deployment tool"
	}
	return ""
}
