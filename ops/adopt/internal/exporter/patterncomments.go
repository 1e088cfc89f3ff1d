package exporter

// The file of a cidr, regexp or pcre table is rewritten from the lines of its raft table, which may lack some comments of the file. To keep
// such a comment, it is attached to the next line of the file that the raft table still has:
//
//	file            raft table      result
//	# spammers      /new/ OK        /new/ OK
//	/old/ REJECT    /bad/ REJECT    # spammers
//	/bad/ REJECT                    /bad/ REJECT
//
// A comment that no such line follows goes to the end.

import "strings"

// withComments returns tableText with the comments that only fileText has.
func withComments(tableText, fileText string) string {
	commentsAbove, commentsAtEnd := findMissingComments(tableText, fileText)
	var merged strings.Builder
	for line := range strings.Lines(tableText) {
		trimmed := strings.TrimSpace(line)
		merged.WriteString(commentsAbove[trimmed])
		merged.WriteString(line)
		delete(commentsAbove, trimmed) // A line such as "endif" may be repeated.
	}
	merged.WriteString(commentsAtEnd)
	return merged.String()
}

// findMissingComments returns the comment lines that only fileText has. The keys of above are the trimmed lines to which they are attached.
func findMissingComments(tableText, fileText string) (above map[string]string, atEnd string) {
	isInTable := map[string]bool{}
	for line := range strings.Lines(tableText) {
		isInTable[strings.TrimSpace(line)] = true
	}

	above = map[string]string{}
	var pending string
	for line := range strings.Lines(fileText) {
		trimmed := strings.TrimSpace(line)
		if trimmed != "" && isInTable[trimmed] {
			above[trimmed] += pending
			pending = ""
		} else if strings.HasPrefix(trimmed, "#") {
			pending += strings.TrimSuffix(line, "\n") + "\n"
		}
	}
	return above, pending
}
