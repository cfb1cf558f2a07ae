import { Field } from '../parts/field.tsx';
import { Failure } from '../parts/states.tsx';
import { useTask } from '../parts/task.ts';
import { useTitle } from '../parts/title.ts';
import { signIn } from '../session.ts';

export function SignInPage({ onSignedIn }: { onSignedIn(): void }) {
  useTitle('Sign in');
  const { run, isRunning, error } = useTask();
  return (
    <main class="sign-in">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          const key = Object.fromEntries(new FormData(event.currentTarget));
          void run(async () => {
            await signIn(key);
            onSignedIn();
          });
        }}
      >
        <h1>Sign in to Trunkline</h1>
        <Field label="Access key id" name="accessKeyId" required autocomplete="username" />
        <Field
          label="Secret access key"
          name="secretAccessKey"
          type="password"
          required
          autocomplete="current-password"
        />
        {error && <Failure error={error} />}
        <button type="submit" class="primary" disabled={isRunning}>
          Sign in
        </button>
        <p class="hint">
          <code>trunkline keys create &lt;user&gt;</code> makes an access key. Its policy decides
          what you can see and do here.
        </p>
      </form>
    </main>
  );
}
