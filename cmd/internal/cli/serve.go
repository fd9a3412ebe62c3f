package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cmd/internal/node"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

func newServeCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "serve [FILE | -] [--SETTING VALUE ...]",
		Short: "Run the server (the default subcommand)",
		Long: `Run the server until it receives a signal or SHUTDOWN. FILE is a redis.conf-style configuration
file, or "-" for standard input. Every setting is also a flag; run cached help to list them.`,
		DisableFlagParsing: true, // values of settings may begin with a dash
		ValidArgsFunction:  completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			if asksForHelp(args) {
				return cmd.Help()
			}
			std := streamsOf(cmd)
			if exit := node.Serve(args, node.Streams{In: std.in, Out: std.out, Err: std.err}); exit != 0 {
				return exitStatus(exit)
			}
			return nil
		},
	}
}

func newCheckConfigCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check-config [--output json] [FILE | -] [--SETTING VALUE ...]",
		Short: "Validate a configuration without starting the server",
		Long: `Load the settings as cached serve would, and report each error with a suggested fix. The report
also describes what startup would do with the data on disk. The server is not started. The exit
code is 1 if an error is found. Startup can still fail, because this command does not check data
files for corruption, and does not check the encryption key of a cluster node's files.`,
		DisableFlagParsing: true,
		ValidArgsFunction:  completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			if asksForHelp(args) {
				return cmd.Help()
			}
			args, output, err := takeOutput(args)
			if err != nil {
				return err
			}
			report := config.Check(args, os.Environ(), cmd.InOrStdin(), server.CheckCertificates, server.CheckUsers, server.CheckData)
			if err := output.print(cmd.OutOrStdout(), checkedConfig{report}); err != nil {
				return err
			}
			if exit := report.ExitCode(); exit != 0 {
				return exitStatus(exit)
			}
			return nil
		},
	}
}

// takeOutput takes --output off the beginning of arguments that are otherwise those of serve.
func takeOutput(args []string) ([]string, *choice, error) {
	output := addOutput(pflag.NewFlagSet("", pflag.ContinueOnError), "text", "json")
	if len(args) == 0 {
		return args, output, nil
	}
	word, joined := strings.CutPrefix(args[0], "--output=")
	switch {
	case joined:
		args = args[1:]
	case args[0] == "--output" && len(args) > 1:
		word, args = args[1], args[2:]
	default:
		return args, output, nil
	}
	if err := output.Set(word); err != nil {
		return nil, nil, usageError("--output: " + err.Error())
	}
	return args, output, nil
}

// checkedConfig is what check-config found.
type checkedConfig struct{ config.Report }

func (c checkedConfig) writeTable(w io.Writer, _ style) error {
	_, err := fmt.Fprint(w, c.Report)
	return err
}

// MarshalJSON implements json.Marshaler.
func (c checkedConfig) MarshalJSON() ([]byte, error) {
	type fault struct {
		Where   string `json:"where"`
		Setting string `json:"setting"`
		Value   string `json:"value"`
		Problem string `json:"problem"`
		Allowed string `json:"allowed"`
		Remedy  string `json:"remedy"`
	}
	faults := []fault{}
	for _, f := range c.Faults {
		faults = append(faults, fault(f))
	}
	return json.Marshal(struct { //nolint:wrapcheck // cannot fail
		Subject  string   `json:"subject"`
		Starts   bool     `json:"starts"`
		Faults   []fault  `json:"faults"`
		Warnings []string `json:"warnings"`
	}{c.Subject, len(faults) == 0, faults, append([]string{}, c.Warnings...)})
}

// asksForHelp looks for a request for help where cobra does not parse the flags.
func asksForHelp(args []string) bool {
	return len(args) > 0 && (args[0] == "--help" || args[0] == "-h")
}
