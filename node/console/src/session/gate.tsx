// Shows the sign-in or the workspace. An expired session hides the workspace, which only the same user gets back.
import { QueryClientProvider } from '@tanstack/react-query';
import { ConfigProvider } from 'antd';
import { useEffect, useRef, useState } from 'react';
import { newQueryClient } from '../api/client';
import { followTopics } from '../api/topics';
import { Boundary } from '../components/boundary';
import { Loaded } from '../components/feedback';
import { ViewerFrame } from '../components/viewer_frame';
import { Alarm } from '../pages/consultation/alarm';
import { CaseChanges } from '../pages/consultation/changes';
import { useViewedStudies } from '../pages/consultation/viewed';
import { useRoute } from '../route';
import { Shell } from '../shell';
import { LaunchedPatient, LaunchEnded } from './launch';
import { OidcFailure, SIGNED_IN_ROUTE, SignedInNotice } from './oidc';
import { SignIn } from './sign_in';
import { IS_LAUNCH, SessionContext, type SignedIn, useActivityReports, useNode } from './state';
import { Steps } from './steps';

export function SessionGate() {
  const { query, node, unfinished, signedIn } = useNode();
  const [last, setLast] = useState<SignedIn>();
  if (signedIn && signedIn !== last) setLast(signedIn);
  useActivityReports(!!signedIn);

  const route = useRoute();
  const viewer = signedIn && route.startsWith('viewer?') ? `/${route}` : undefined;
  useEffect(() => {
    if (viewer) window.location.replace(viewer);
  }, [viewer]);

  if (!node) return <main><Loaded query={query}>{() => null}</Loaded></main>;
  if (IS_LAUNCH && unfinished) return <Steps state={unfinished} />;
  const alarm = <Boundary><Alarm signedIn={signedIn} /></Boundary>;
  if (IS_LAUNCH) return signedIn?.session.launch ? <>{alarm}<Workspace state={signedIn} isLocked={false} /></> : <LaunchEnded />;
  if (viewer) return null;
  if (signedIn && route === SIGNED_IN_ROUTE) return <SignedInNotice />;
  return (
    <>
      {alarm}
      {signedIn && <OidcFailure />}
      {last && <Workspace key={`${last.session.user.site}/${last.session.user.name}`} state={last} isLocked={!signedIn} />}
      {unfinished ? <Steps state={unfinished} /> : !signedIn && <SignIn node={node} hasExpired={!!last} />}
    </>
  );
}

/** Owns one user's cached answers and dialogs, so that they are hidden and discarded together. */
function Workspace({ state, isLocked }: { state: SignedIn; isLocked: boolean }) {
  const [queries] = useState(newQueryClient);
  useEffect(() => (isLocked ? undefined : followTopics(queries)), [queries, isLocked]);
  useViewedStudies(state.session.user.name);
  const container = useRef<HTMLDivElement>(null);
  return (
    <div ref={container} hidden={isLocked}>
      <ConfigProvider getPopupContainer={() => container.current ?? document.body}>
        <QueryClientProvider client={queries}>
          <SessionContext value={{ ...state, isLocked }}>
            {IS_LAUNCH ? <LaunchedPatient /> : <CaseChanges><Shell /></CaseChanges>}
            <ViewerFrame />
          </SessionContext>
        </QueryClientProvider>
      </ConfigProvider>
    </div>
  );
}
