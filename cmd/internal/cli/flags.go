package cli

import (
	"github.com/spf13/cobra"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/client"
)

// This file defines the flags that several commands have.

// These are fragments of the help for --type.
const (
	tableTypesHelp  = dict.TypeHash + ", " + dict.TypeCIDR + ", " + dict.TypeRegexp + " or " + dict.TypePCRE
	aliasesTypeHelp = "; " + dict.TypeAliases + " parses the text as postalias(1) does"
)

// These are fragments of the help for --force, which names every guard that it overrides.
const (
	forceProblemsHelp = "make the change even if it would break mail and the table has --on-problem refuse"
	forceImportHelp   = "the table's --max-removal and --on-problem refuse, empty keys or values, keys that look like rules, " +
		"an empty text, or a source whose next sync reverts the change"
)

// addLocalFlag adds --local to a command that reads tables.
func (a *app) addLocalFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.local, "local", false,
		"read this node's tables without contacting the leader; they may lack recent changes")
}

// addWaitAllFlag adds --wait-all to a command that changes tables. The command must call waitAllIfRequested.
func (a *app) addWaitAllFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.waitAll, "wait-all", false,
		"wait until every live member has applied the change and written its mirrors; after --timeout, list the others and exit 75")
}

// digestsHelp is what --verbose adds to a list of tables.
const digestsHelp = "sizes in bytes, versions and digests"

// addVerboseFlag adds --verbose to a command whose result is shorter on a terminal. details names what the short form lacks.
func (a *app) addVerboseFlag(cmd *cobra.Command, details string) {
	cmd.Flags().BoolVarP(&a.isVerbose, "verbose", "v", false, "show "+details+" on a terminal too")
}

// wantsShortForm reports whether a command with addVerboseFlag should leave out those details.
func (a *app) wantsShortForm() bool {
	return isTerminal(a.config.Stdout) && !a.isVerbose && !a.json
}

// addNoFoldFlag adds --no-fold to a command that takes a key.
func addNoFoldFlag(cmd *cobra.Command, noFold *bool) {
	cmd.Flags().BoolVar(noFold, "no-fold", false, "use the key as given, instead of folding it to lower case as Postfix does")
}

// addOverrideSourceFlag adds --force to a command that changes a table without limits of its own.
func addOverrideSourceFlag(cmd *cobra.Command, force *bool) {
	cmd.Flags().BoolVar(force, "force", false,
		forceProblemsHelp+", or if the table is synchronized from a source, whose next sync reverts it")
}

func addDryRunFlag(cmd *cobra.Command, dryRun *bool) {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "report what would change, without changing anything")
}

func addYesFlag(cmd *cobra.Command, yes *bool) {
	cmd.Flags().BoolVar(yes, "yes", false, "do not ask for confirmation")
}

func addConfigDirFlag(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "config-dir", "", "configuration `directory` of the Postfix instance (default: that of postconf)")
}

// addTextFlags adds the flags that control how source text is parsed.
func addTextFlags(cmd *cobra.Command, opts *dict.SourceOptions) {
	cmd.Flags().BoolVar(&opts.Lenient, "lenient", false,
		"behave like postmap: skip invalid lines and keep the first of duplicate keys, with warnings")
	cmd.Flags().BoolVar(&opts.NoFold, "no-fold", false,
		"do not fold keys to lower case (postmap -f)")
	cmd.Flags().BoolVar(&opts.NoUTF8, "no-utf8", false,
		"for smtputf8_enable = no: accept any bytes and fold only A-Z; an import stores this in the table")
}

// addFormatFlags adds the flags that select between source text and CSV, and describe a CSV file.
func addFormatFlags(cmd *cobra.Command, format *tablefile.Options) {
	addFormatFlag(cmd, format, "format", "`format` of the file: text or csv (default: csv for a file named *.csv or *.tsv, else text)")
	addFormatFlag(cmd, format, "columns",
		"CSV: the columns `KEY[,VALUE[,NOTE[,EXPIRES]]]`, by header name or number; A+B or 2-5 selects several for KEY or VALUE")
	addFormatFlag(cmd, format, "value", "CSV, or a list of networks: the `value` of every key (default for a hash table: OK)")
	addFormatFlag(cmd, format, "separator", "CSV: the `name` of the separator: comma, semicolon, tab or pipe (default: detected)")
	addFormatFlag(cmd, format, "header", "CSV: the `line` of the header row, or none (default: detected)")
	addFormatFlag(cmd, format, "encoding", "CSV: the `name` of an encoding other than Unicode, such as windows-1252")
	addFormatFlag(cmd, format, "duplicates", "CSV: `join` makes one list of recipients from the rows of a key (default: refuse them)")
	addFormatFlag(cmd, format, "dates", "CSV: the `order` in dates such as 01/02/2030: day-first or month-first (default: detected)")
	cmd.Flags().BoolVar(&format.Notes, "notes", false, "text: take the comment directly above an entry as its note")
}

func addFormatFlag(cmd *cobra.Command, format *tablefile.Options, name, usage string) {
	cmd.Flags().Func(name, usage, func(value string) error { return format.Set(name, value) })
}

// addMaxChangeFlag adds the hidden flag --max-change of releases before 1.0.
func addMaxChangeFlag(cmd *cobra.Command, percent *float64) {
	cmd.Flags().Func("max-change", "", func(text string) error {
		parsed, err := client.ParsePercent(text)
		if err != nil {
			return err
		}
		*percent = parsed
		return nil
	})
	cmd.Flags().MarkHidden("max-change")
}
