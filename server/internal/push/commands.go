package push

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admin"
)

// Commands returns the commands by which clients listen and speak to each other.
func Commands() []admin.Command[*Client] {
	return []admin.Command[*Client]{
		{Command: command.Command{
			Name: "PSUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of patterns",
			Syntax:  "pattern [pattern ...]",
			Summary: "Subscribes to all channels that match the given patterns.",
			Flags:   admin.ClientFlags | command.PubSub, Channels: command.SubscribeFit,
		}, Run: (*Client).psubscribe, Traits: admin.Subscribes},
		{Command: command.Command{
			Name: "PUBLISH", Group: "pubsub", Since: "2.0.0",
			Complexity: "O(N+M) where N is the number of the channel's subscribers and M is the total number of subscribed patterns",
			Syntax:     "channel message",
			Summary:    "Sends a message to all subscribers of a channel.",
			Flags:      admin.AlwaysFlags | command.PubSub | command.Fast | command.MayReplicate, Channels: command.PublishTo,
		}, Run: (*Client).publishMessage},
		{Command: command.Command{
			Name: "PUBSUB", Group: "pubsub", Since: "2.8.0", Complexity: "Depends on subcommand.",
			Summary: "Inspects channels and their subscribers.",
		}, Subcommands: []admin.Command[*Client]{
			{Command: command.Command{
				Name: "CHANNELS", Group: "pubsub", Since: "2.8.0", Complexity: "O(N) where N is the number of channels",
				Syntax:  "[pattern]",
				Summary: "Lists the channels that have subscribers.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, Run: (*Client).pubsubChannels},
			{Command: command.Command{
				Name: "NUMPAT", Group: "pubsub", Since: "2.8.0", Complexity: "O(1); in a cluster, O(N log N) where N is the number of patterns",
				Summary: "Counts the patterns that have subscribers.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, Run: (*Client).pubsubNumPat},
			{Command: command.Command{
				Name: "NUMSUB", Group: "pubsub", Since: "2.8.0", Complexity: "O(N) where N is the number of channels",
				Syntax:  "[channel [channel ...]]",
				Summary: "Counts the subscribers of channels.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, Run: (*Client).pubsubNumSub},
			{Command: command.Command{
				Name: "SHARDCHANNELS", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of sharded channels",
				Syntax:  "[pattern]",
				Summary: "Lists the sharded channels that have subscribers.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, Run: (*Client).pubsubShardChannels},
			{Command: command.Command{
				Name: "SHARDNUMSUB", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of channels",
				Syntax:  "[shardchannel [shardchannel ...]]",
				Summary: "Counts the subscribers of sharded channels.",
				Flags:   admin.AlwaysFlags | command.PubSub,
			}, Run: (*Client).pubsubShardNumSub},
		}},
		{Command: command.Command{
			Name: "PUNSUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of patterns",
			Syntax:  "[pattern [pattern ...]]",
			Summary: "Unsubscribes from the given patterns, or from all patterns.",
			Flags:   admin.ClientFlags | command.PubSub,
		}, Run: (*Client).punsubscribe, Traits: admin.Subscribes},
		{Command: command.Command{
			Name: "SPUBLISH", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of subscribers",
			Syntax:  "shardchannel message",
			Summary: "Sends a message to all subscribers of a sharded channel.",
			Flags:   admin.AlwaysFlags | command.PubSub | command.Fast | command.MayReplicate, Channels: command.PublishTo,
			Keys: []command.KeySpec{{Flags: command.NotKey, Index: 1, Step: 1}},
		}, Run: (*Client).publishToShard},
		{Command: command.Command{
			Name: "SSUBSCRIBE", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "shardchannel [shardchannel ...]",
			Summary: "Subscribes to the given sharded channels.",
			Flags:   admin.ClientFlags | command.PubSub, Channels: command.SubscribeTo,
			Keys: []command.KeySpec{{Flags: command.NotKey, Index: 1, Last: -1, Step: 1}},
		}, Run: (*Client).ssubscribe, Traits: admin.Subscribes},
		{Command: command.Command{
			Name: "SUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "channel [channel ...]",
			Summary: "Subscribes to the given channels.",
			Flags:   admin.ClientFlags | command.PubSub, Channels: command.SubscribeTo,
		}, Run: (*Client).subscribe, Traits: admin.Subscribes},
		{Command: command.Command{
			Name: "SUNSUBSCRIBE", Group: "pubsub", Since: "7.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "[shardchannel [shardchannel ...]]",
			Summary: "Unsubscribes from the given sharded channels, or from all sharded channels.",
			Flags:   admin.ClientFlags | command.PubSub,
			Keys:    []command.KeySpec{{Flags: command.NotKey, Index: 1, Last: -1, Step: 1}},
		}, Run: (*Client).sunsubscribe, Traits: admin.Subscribes},
		{Command: command.Command{
			Name: "UNSUBSCRIBE", Group: "pubsub", Since: "2.0.0", Complexity: "O(N) where N is the number of channels",
			Syntax:  "[channel [channel ...]]",
			Summary: "Unsubscribes from the given channels, or from all channels.",
			Flags:   admin.ClientFlags | command.PubSub,
		}, Run: (*Client).unsubscribe, Traits: admin.Subscribes},
	}
}
