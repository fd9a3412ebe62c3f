package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/config"
)

func newCompletionCommand() *cobra.Command {
	shells := map[string]func(*cobra.Command, io.Writer) error{
		"bash":       func(root *cobra.Command, w io.Writer) error { return root.GenBashCompletionV2(w, true) },
		"zsh":        (*cobra.Command).GenZshCompletion,
		"fish":       func(root *cobra.Command, w io.Writer) error { return root.GenFishCompletion(w, true) },
		"powershell": (*cobra.Command).GenPowerShellCompletionWithDesc,
	}
	return &cobra.Command{
		Use:   "completion bash | zsh | fish | powershell",
		Short: "Generate a shell completion script",
		Example: `  source <(cached completion bash)
  cached completion zsh > "${fpath[1]}/_cached"
  cached completion fish > ~/.config/fish/completions/cached.fish`,
		Args:                  cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs:             []string{"bash", "zsh", "fish", "powershell"},
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			return shells[args[0]](cmd.Root(), cmd.OutOrStdout())
		},
	}
}

// withServeToComplete puts "serve" before the words that a shell wants completed, where they
// can only belong to it. args begin with cobra's request.
func withServeToComplete(root *cobra.Command, args []string) []string {
	words := args[1:]
	if len(words) == 0 || len(words) == 1 && !strings.HasPrefix(words[0], "-") && !strings.ContainsAny(words[0], `./\`) {
		return args
	}
	named := func(c *cobra.Command) bool { return c.Name() == words[0] }
	if words[0] == "help" || slices.ContainsFunc(root.Commands(), named) {
		return args
	}
	return slices.Insert(slices.Clone(args), 1, "serve")
}

// completeSettings completes a line of serve or check-config: names of settings, their
// values where those are few, and files.
func completeSettings(_ *cobra.Command, args []string, word string) ([]cobra.Completion, cobra.ShellCompDirective) {
	flag, value, joined := strings.Cut(word, "=")
	if !joined && len(args) > 0 {
		flag, value = args[len(args)-1], word
	}
	if s := settingOf(flag); s != nil && (joined || !strings.HasPrefix(word, "--")) {
		var found []cobra.Completion
		for _, choice := range s.Choices() {
			if strings.HasPrefix(choice, value) {
				found = append(found, strings.TrimSuffix(word, value)+choice)
			}
		}
		if found != nil {
			return found, cobra.ShellCompDirectiveNoFileComp
		}
		return nil, cobra.ShellCompDirectiveDefault
	}
	if !strings.HasPrefix(word, "-") {
		return nil, cobra.ShellCompDirectiveDefault
	}
	found := []cobra.Completion{}
	for _, chapter := range config.Chapters() {
		for _, s := range chapter.Settings {
			if name := "--" + s.Name; s.IsFlag() && strings.HasPrefix(name, word) {
				found = append(found, cobra.CompletionWithDesc(name, firstSentence(s.Doc)))
			}
		}
	}
	return found, cobra.ShellCompDirectiveNoFileComp
}

// settingOf returns the setting that a flag names, or nil.
func settingOf(flag string) *config.Setting {
	name, ok := strings.CutPrefix(flag, "--")
	if !ok {
		return nil
	}
	for _, chapter := range config.Chapters() {
		if i := slices.IndexFunc(chapter.Settings, func(s config.Setting) bool { return s.Name == name }); i >= 0 {
			return &chapter.Settings[i]
		}
	}
	return nil
}

func firstSentence(text string) string {
	first, _, _ := strings.Cut(text, ". ")
	return strings.TrimSuffix(first, ".")
}

func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man",
		Short:  "Generate the man page (view it with: cached man | man -l -)",
		Hidden: true, // packages have the page
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprint(cmd.OutOrStdout(), manualPage(cmd.Root()))
			return err
		},
	}
}
