// Many senders, which forward each message to one gatherer that counts them.
import { actor, remote } from "troupe";

export const FanGatherer = actor(class {
  total = 0;

  gather() {
    this.total++;
  }
});

export const FanSender = actor(class {
  pass() {
    remote(FanGatherer, "default", { wait: false }).gather();
  }
});
