-- The type of queue_name in deprecated overloads. No argument matches a domain exactly and text is the preferred string
-- type, so PostgreSQL chooses such an overload only when the current function cannot take the call.
create domain trunkline.deprecated_text as text;
