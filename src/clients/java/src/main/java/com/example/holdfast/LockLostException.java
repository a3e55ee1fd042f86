package com.example.holdfast;

/** A hold can no longer be relied on. The work under it may have run unprotected. */
public final class LockLostException extends HoldfastException {
  private static final long serialVersionUID = 1;

  LockLostException(String message, Throwable cause) {
    super("lost", "", message, cause);
  }

  static LockLostException of(String name, String why, Throwable cause) {
    return new LockLostException("Lock \"" + name + "\" was lost: " + why, cause);
  }

  @Override
  LockLostException copy() {
    return new LockLostException(getMessage(), getCause());
  }
}
