package com.example.holdfast;

/** The state of a client's session. See {@link HoldfastBuilder#stateListener}. */
public enum SessionState {
  /** The initial state, to which a renewal or a new session returns. */
  HEALTHY,
  /** A renewal is overdue. The holds are still valid. */
  JEOPARDY,
  /** The session has ended, and so have its holds. */
  LOST
}
