package com.example.holdfast;

import java.util.concurrent.CompletableFuture;

/** Tells a holder about its loss. Takes part in a recovery until the holder is notified, or has closed the hold. */
final class LossNotifier implements Recovery.Participant {
  final CompletableFuture<LockLostException> lost = new CompletableFuture<>();
  final Interrupter interrupter = new Interrupter();

  private final Claim claim;
  private final Events events;
  private final Activity.Entry entry;
  private final Threads threads;

  LossNotifier(Claim claim, Events events, Activity.Entry entry) {
    this.claim = claim;
    this.events = events;
    this.entry = entry;
    threads = claim.session.cluster.threads;
  }

  void start() {
    threads.recovery.add(this);
    threads.when(claim.ended, this::handleEnd);
  }

  @Override
  public void alarm() {
    interrupter.interruptAll();
  }

  @Override
  public void abort(HoldfastException why) {
    handleEnd(claim.loss());
  }

  private void handleEnd(LockLostException loss) {
    if (loss == null) {
      threads.recovery.remove(this);
      return;
    }
    entry.handleLoss();
    // Interrupting a thread closes the channel that it is blocked on, which can itself block.
    threads.callBack(interrupter::interruptAll);
    threads.callBack(() -> events.ended(loss));
    threads.callBack(() -> {
      lost.complete(loss);
      threads.recovery.remove(this);
    });
  }
}
